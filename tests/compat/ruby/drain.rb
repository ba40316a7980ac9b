# The queue of drain_test.go on Sidekiq. Each job appends its number to a file.
#   ruby drain.rb HOST PORT N                      enqueues N jobs
#   REDIS_URL=... DONE=file sidekiq -r ./drain.rb  runs them
#   REDIS_URL=... REFUSED=file ruby drain.rb       retries a further job for ever, and writes the last error to a file
require "sidekiq"

class Mail
  include Sidekiq::Worker

  def perform(number)
    File.write(ENV.fetch("DONE"), "#{number}\n", mode: "a")
  end
end

# After a timeout the client repeats its command, and a busy machine would lose a job.
Sidekiq.configure_server { |config| config.redis = {network_timeout: 60} }

if ENV["REFUSED"]
  # A job that waits for 10 ms before its push passes as a scheduled one, and a busy machine causes such waits.
  started = Time.now
  Time.define_singleton_method(:now) { started }
  loop do
    sleep 0.02
    Mail.perform_async(-1)
  rescue StandardError => error
    File.write(ENV["REFUSED"], error.message)
  end
elsif !Sidekiq.server?
  host, port, jobs = ARGV
  Sidekiq.configure_client { |config| config.redis = {url: "redis://#{host}:#{port}", network_timeout: 60} }
  Mail.perform_bulk(Array.new(Integer(jobs)) { |number| [number] })
end
