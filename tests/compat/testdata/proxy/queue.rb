# Uses redis-rb with nothing but REDIS_URL; see proxy_faults_test.go.
require "redis"

db = Redis.new
key = ENV["KEY"]
$stdout.sync = true
(0..).each do |n|
  db.rpush("#{key}:jobs", n)
  db.rpush(key, db.blpop("#{key}:jobs").last)
  puts "acknowledged #{n}"
  sleep 0.01
rescue Redis::BaseError => e
  puts "error: #{e}"
end
