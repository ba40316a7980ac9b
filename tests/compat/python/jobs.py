"""The chains of queues_test.go on Celery: REDIS_URL=... CHAINS=n python3 jobs.py"""
import os

import redis
from celery import Celery

url = os.environ["REDIS_URL"]
app = Celery("jobs", broker=url, backend=url)
db = redis.from_url(url)


@app.task
def step(chain, n):
    db.rpush(f"celery:{chain}", n)
    step.delay(chain, n + 1)
    return n


for i in range(int(os.environ["CHAINS"])):
    step.delay(i, 0)
app.worker_main(["worker", "--pool=solo"])
