# Uses redis-py with nothing but a URL; see proxy_test.go.
import itertools
import os
import time

import redis

db = redis.from_url(os.environ["REDIS_URL"])
for n in itertools.count():
    db.pipeline().rpush(os.environ["KEY"], n).llen(os.environ["KEY"]).execute()
    print("acknowledged", n, flush=True)
    time.sleep(0.005)
