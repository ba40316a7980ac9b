"""The queue of drain_test.go on Celery. Each job appends its number to a file.

    python3 drain.py HOST PORT N              enqueues N jobs
    REDIS_URL=... DONE=file python3 drain.py  runs them
"""
import os
import sys

from celery import Celery

app = Celery("drain", broker=os.environ.get("REDIS_URL") or f"redis://{sys.argv[1]}:{sys.argv[2]}")


@app.task
def mail(number: int) -> None:
    with open(os.environ["DONE"], "a") as done:
        print(number, file=done)


if len(sys.argv) > 1:
    for number in range(int(sys.argv[3])):
        mail.delay(number)
else:
    app.worker_main(["worker", "--pool=solo"])
