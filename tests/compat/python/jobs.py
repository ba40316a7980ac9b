"""The chains of queues_test.go on Celery: REDIS_URL=... CHAINS=n [GATES=dir] python3 jobs.py"""

import os
import time
from pathlib import Path

import redis
from celery import Celery

url = os.environ["REDIS_URL"]
gates = os.environ.get("GATES")
app = Celery("jobs", broker=url, backend=url)
db = redis.from_url(url)


@app.task
def step(chain, n):
    if gates and n > 0 and n % 10 == 0:
        gate = Path(gates, f"celery:{chain}:{n}")
        gate.touch()
        while gate.exists():
            time.sleep(0.01)
    db.rpush(f"celery:{chain}", n)
    step.delay(chain, n + 1)
    return n


for i in range(int(os.environ["CHAINS"])):
    step.delay(i, 0)
app.worker_main(["worker", "--pool=threads" if gates else "--pool=solo", "--concurrency=4"])
