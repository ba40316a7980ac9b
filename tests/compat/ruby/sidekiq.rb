# Writes keys through Sidekiq's connection pool, which finds the leader by Sentinel:
#
#   ruby sidekiq.rb HOST:PORT...
#
# It answers the "set" requests that python/driver.py describes.
require "json"
require "sidekiq"

sentinels = ARGV.map { |addr| addr.rpartition(":").then { |host, _, port| {host: host, port: port.to_i} } }
Sidekiq.configure_client { |config| config.redis = {url: "redis://mymaster", sentinels: sentinels, role: :master} }

$stdout.sync = true
$stdin.each_line do |line|
  request = JSON.parse(line)
  puts({id: request["id"], value: Sidekiq.redis { |db| db.set(request["key"], request["value"]) }}.to_json)
rescue StandardError => e
  puts({id: request["id"], error: e.message}.to_json)
end
