# Continues the code for redis-py in libraries.md; see connecting_test.go.
import itertools
import time

for n in itertools.count():
    db.sadd(os.environ["KEY"], n)
    print("acknowledged", n, flush=True)
    time.sleep(0.05)
