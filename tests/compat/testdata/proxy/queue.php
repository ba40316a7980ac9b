<?php

// Uses phpredis with nothing but a URL; see proxy_faults_test.go.

declare(strict_types=1);

$url = parse_url(getenv('REDIS_URL'));
$key = getenv('KEY');
$db = null;
for ($n = 0;; $n++) {
    try {
        if ($db === null) {
            $db = new Redis();
            $db->connect($url['host'], $url['port']);
        }
        $db->rPush("$key:jobs", $n);
        $db->rPush($key, $db->blPop(["$key:jobs"], 0)[1]);
        echo "acknowledged $n\n";
    } catch (RedisException $e) {
        echo "error: {$e->getMessage()}\n";
        $db = null;
    }
    usleep(10000);
}
