"""The queue of weekend_test.go on Celery. Each job appends its number to a file.

python3 weekend.py HOST PORT N BYTES        enqueues N jobs with an attachment of that size
REDIS_URL=... DONE=file python3 weekend.py  runs them
"""

import os
import sys

from celery import Celery

app = Celery("weekend", broker=os.environ.get("REDIS_URL") or f"redis://{sys.argv[1]}:{sys.argv[2]}")


@app.task
def mail(number: int, attachment: str) -> None:
    if int(attachment) == number:
        with open(os.environ["DONE"], "a") as done:
            print(number, file=done)


if len(sys.argv) > 1:
    for number in range(int(sys.argv[3])):
        mail.delay(number, str(number).ljust(int(sys.argv[4])))
else:
    app.worker_main(["worker", "--pool=solo"])
