# The backlog of cold_test.go on Sidekiq. Each job appends its number to the list "done".
#   ruby backlog.rb HOST PORT N            enqueues N jobs
#   REDIS_URL=... sidekiq -r ./backlog.rb  runs them
require "sidekiq"

class Mail
  include Sidekiq::Worker

  def perform(number)
    Sidekiq.redis { |db| db.rpush("done", number) }
  end
end

# After a timeout the client repeats its command, and a busy machine would double a job.
Sidekiq.configure_server { |config| config.redis = {network_timeout: 60} }

unless Sidekiq.server?
  host, port, jobs = ARGV
  Sidekiq.configure_client { |config| config.redis = {url: "redis://#{host}:#{port}", network_timeout: 60} }
  Mail.perform_bulk(Array.new(Integer(jobs)) { |number| [number] })
end
