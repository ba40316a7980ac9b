# Uses Redis(host=...) of redis-py, which repeats a command after a timeout; see proxy_faults_test.go.
import itertools
import os
import time
from urllib.parse import urlparse

import redis

url, key = urlparse(os.environ["REDIS_URL"]), os.environ["KEY"]
db = redis.Redis(host=url.hostname, port=url.port)
for n in itertools.count():
    try:
        db.rpush(key + ":jobs", n)
        db.rpush(key, db.lpop(key + ":jobs"))
        print("acknowledged", n, flush=True)
    except redis.RedisError as e:
        print("error:", e, flush=True)
    time.sleep(0.01)
