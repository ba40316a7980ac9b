<?php

// Fills Symfony's cache with N items of one tag, and a few of another. It invalidates the first
// tag, fills the cache again, and clears it. Each step prints the number of hits for both tags.
//
//   php symfony.php HOST PORT N

declare(strict_types=1);

namespace Compat;

use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;

require 'Symfony/Component/Cache/autoload.php';

const OTHERS = 10;

/** @return list<list<string>> the keys of the items of a tag, in batches */
function keys(string $tag, int $items): array
{
    return array_chunk(array_map(fn (int $n): string => "$tag.$n", range(1, $items)), 1000);
}

function fill(RedisTagAwareAdapter $cache, string $tag, int $items): void
{
    foreach (keys($tag, $items) as $batch) {
        foreach ($cache->getItems($batch) as $key => $item) {
            $cache->saveDeferred($item->set("<p>$key</p>")->tag($tag));
        }
        $cache->commit() || throw new \RuntimeException('commit failed');
    }
}

function hits(RedisTagAwareAdapter $cache, string $tag, int $items): int
{
    $hits = 0;
    foreach (keys($tag, $items) as $batch) {
        foreach ($cache->getItems($batch) as $key => $item) {
            $hits += (int) ($item->get() === "<p>$key</p>");
        }
    }
    return $hits;
}

function report(string $step, RedisTagAwareAdapter $cache, int $items): void
{
    printf("%s: %d products, %d articles\n", $step, hits($cache, 'product', $items), hits($cache, 'article', OTHERS));
}

[, $host, $port] = $argv;
$items = (int) $argv[3];
$cache = new RedisTagAwareAdapter(RedisAdapter::createConnection("redis://$host:$port"), 'shop');

fill($cache, 'product', $items);
fill($cache, 'article', OTHERS);
report('filled', $cache, $items);
$cache->invalidateTags(['product']) || throw new \RuntimeException('invalidateTags failed');
report('invalidated', $cache, $items);
fill($cache, 'product', $items);
$cache->clear() || throw new \RuntimeException('clear failed');
report('cleared', $cache, $items);
