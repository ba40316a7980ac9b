# Continues the code for redis-py and Celery in libraries.md; see connecting_test.go.
import itertools
import time


@app.task
def record(n: int) -> None:
    db.sadd(os.environ["KEY"], n)


if os.fork() == 0:
    app.worker_main(["worker", "--pool=solo", "--without-heartbeat", "--without-gossip", "--without-mingle"])
else:
    for n in itertools.count():
        record.delay(n)
        print("acknowledged", n, flush=True)
        time.sleep(0.05)
