"""The queue of drain_test.go on Celery. Each job appends its number to a file.

python3 drain.py HOST PORT N                 enqueues N jobs
REDIS_URL=... DONE=file python3 drain.py     runs them
REDIS_URL=... REFUSED=file python3 drain.py  retries a further job for ever, and writes the last error to a file
"""

import os
import sys
import time
from pathlib import Path

from celery import Celery
from kombu.exceptions import OperationalError

app = Celery("drain", broker=os.environ.get("REDIS_URL") or f"redis://{sys.argv[1]}:{sys.argv[2]}")


@app.task
def mail(number: int) -> None:
    with open(os.environ["DONE"], "a") as done:
        print(number, file=done)


if len(sys.argv) > 1:
    for number in range(int(sys.argv[3])):
        mail.delay(number)
elif "REFUSED" in os.environ:
    while True:
        time.sleep(0.02)
        try:
            mail.delay(-1)
        except OperationalError as error:
            Path(os.environ["REFUSED"]).write_text(str(error))
else:
    app.worker_main(["worker", "--pool=solo"])
