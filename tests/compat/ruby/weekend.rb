# The queue of weekend_test.go on Sidekiq. Each job appends its number to a file.
#   ruby weekend.rb HOST PORT N BYTES                     enqueues N jobs with an attachment of that size
#   REDIS_URL=... DONE=file sidekiq -c 1 -r ./weekend.rb  runs them
require "sidekiq"

class Mail
  include Sidekiq::Worker

  def perform(number, attachment)
    File.write(ENV.fetch("DONE"), "#{number}\n", mode: "a") if Integer(attachment) == number
  end
end

# After a timeout the client repeats its command, and a busy machine would lose or double a job.
Sidekiq.configure_server { |config| config.redis = {network_timeout: 60} }

unless Sidekiq.server?
  host, port, jobs, bytes = ARGV
  Sidekiq.configure_client { |config| config.redis = {url: "redis://#{host}:#{port}", network_timeout: 60} }
  Integer(jobs).times { |number| Mail.perform_async(number, number.to_s.ljust(Integer(bytes))) }
end
