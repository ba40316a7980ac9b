# Uses RQ with nothing but a URL; see proxy_test.go.
import itertools
import os
import time
from pathlib import Path

import redis
from rq import Queue, Worker

db = redis.from_url(os.environ["REDIS_URL"])


def record(n: int) -> None:
    db.rpush(os.environ["KEY"], n)


if __name__ == "__main__":  # the worker imports this file again, to find the function
    queue = Queue(connection=db)
    if os.fork() == 0:
        Worker([queue]).work(with_scheduler=True)
    else:
        for n in itertools.count():
            queue.enqueue(f"{Path(__file__).stem}.record", n)
            print("acknowledged", n, flush=True)
            time.sleep(0.05)
            while queue.count:  # the worker forks for each job, and would fall ever further behind
                time.sleep(0.05)
