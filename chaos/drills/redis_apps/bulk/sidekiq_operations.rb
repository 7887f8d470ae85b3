# Sidekiq's operations on many jobs. It moves each due or retried job by itself.
require "sidekiq"
require "sidekiq/api"
require "sidekiq/scheduled"

URL = ARGV[0]
JOBS = Integer(ARGV[1])
Sidekiq.redis = {url: URL}
QUEUE = Sidekiq::Queue.new("bulk")

def report(name, wanted)
  began = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  yield
  seconds = Process.clock_gettime(Process::CLOCK_MONOTONIC) - began
  puts [name, wanted, QUEUE.map(&:jid).uniq.size, seconds.round(2)].join("\t")
end

def push(options = {})
  Sidekiq::Client.push_bulk({"class" => "Mail", "queue" => "bulk", "args" => [["x" * 200]] * JOBS}.merge(options))
end

(1..3).each { |part| report("enqueue", part * JOBS) { push } }
# Sidekiq needs quadratic time for jobs that have one and the same time.
push("at" => (1..JOBS).map { |number| Time.now.to_f + 3600 + number })
later = Sidekiq::ScheduledSet.new
report("retry", 4 * JOBS) { later.each(&:add_to_queue) while later.size > 0 }
push("at" => 1.0)
report("fall due", 5 * JOBS) { Sidekiq::Scheduled::Enq.new.enqueue_jobs }
report("list", 5 * JOBS) { QUEUE.to_a }
report("empty", 0) { QUEUE.clear }
