# Uses Celery with nothing but a URL; see proxy_test.go.
import itertools
import os
import time
import warnings

import redis
from celery import Celery
from celery.exceptions import SecurityWarning

warnings.simplefilter("ignore", SecurityWarning)  # under root, whose text the test would take for an error
app = Celery("tasks", broker=os.environ["REDIS_URL"])
db = redis.from_url(os.environ["REDIS_URL"])


@app.task
def record(n: int) -> None:
    db.rpush(os.environ["KEY"], n)


if os.fork() == 0:
    app.worker_main(["worker", "--concurrency=1"])
else:
    for n in itertools.count():
        record.delay(n)
        print("acknowledged", n, flush=True)
        time.sleep(0.05)
