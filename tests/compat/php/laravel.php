<?php

// A producer and a worker of Laravel's queue:
//
//   php laravel.php HOST PORT delay N   enqueues N jobs whose delay is over
//   php laravel.php HOST PORT work N    runs N jobs, or all if there are fewer; each prints its number

declare(strict_types=1);

namespace Compat;

use Illuminate\Container\Container;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Queue\RedisQueue;
use Illuminate\Redis\RedisManager;

require 'Illuminate/Queue/autoload.php';
require 'Illuminate/Redis/autoload.php';

final class PrintNumber
{
    /** @param array{number: int, text: string} $data */
    public function fire(Job $job, array $data): void
    {
        echo $data['number'] . "\n";
        $job->delete();
    }
}

function delay(RedisQueue $queue, int $jobs): void
{
    $due = new \DateTimeImmutable('-1 minute');
    foreach (array_chunk(range(0, $jobs - 1), 1000) as $numbers) {
        $queue->getConnection()->pipeline(function () use ($queue, $due, $numbers): void {
            foreach ($numbers as $number) {
                $queue->later($due, PrintNumber::class, ['number' => $number, 'text' => str_repeat('x', 100)]);
            }
        });
    }
}

// The first pop moves all due jobs with one script. If that fails, Laravel reports an empty queue.
function work(RedisQueue $queue, int $jobs): void
{
    while ($jobs-- > 0 && $job = $queue->pop()) {
        $job->fire();
    }
}

[, $host, $port, $task, $jobs] = $argv;
$container = new Container();
$queue = new RedisQueue(new RedisManager($container, 'phpredis', ['default' => ['host' => $host, 'port' => $port]]));
$queue->setContainer($container);
match ($task) {
    'delay' => delay($queue, (int) $jobs),
    'work' => work($queue, (int) $jobs),
};
