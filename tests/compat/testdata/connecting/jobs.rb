# Continues the code for Sidekiq in libraries.md; see connecting_test.go.
class Record
  include Sidekiq::Worker

  def perform(n)
    Sidekiq.redis { |db| db.sadd(ENV["KEY"], [n]) }
  end
end

Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::WARN
Thread.abort_on_exception = true
Thread.new do
  (0..).each do |n|
    Record.perform_async(n)
    $stdout.write("acknowledged #{n}\n")
    sleep 0.05
  end
end

# These keep pipelines under way, so that the leader dies between two replies and its client connects again at once.
4.times do
  Thread.new do
    loop do
      Record.set(queue: "unattended").perform_async(0)
      sleep 0.001
    end
  end
end
