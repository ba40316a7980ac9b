"""RedisVL for documents_test.go, with the requests of node/documents.mjs: python vectors.py HOST:PORT"""

import json
import math
import re
import sys
import traceback

from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import SemanticMessageHistory
from redisvl.extensions.router import Route, SemanticRouter
from redisvl.index import SearchIndex
from redisvl.query import AggregateHybridQuery, CountQuery, FilterQuery, TextQuery, VectorQuery, VectorRangeQuery
from redisvl.query.filter import Geo, GeoRadius, Num, Tag, Text
from redisvl.utils.vectorize import CustomVectorizer


def embed(text: str, **_: object) -> list[float]:
    """The number in a text is an angle, so the texts with the nearest numbers are the most similar."""
    angle = int(re.sub(r"\D", "", text) or 0) / 20
    return [math.cos(angle), math.sin(angle), 0.0]


url = f"redis://{sys.argv[1]}"
fields = [
    {"name": "n", "type": "numeric", "attrs": {"sortable": True}},
    {"name": "kind", "type": "tag", "attrs": {"index_missing": True}},
    {"name": "at", "type": "geo"},
    {"name": "title", "type": "text"},
    {"name": "v", "type": "vector", "attrs": {"dims": 3, "algorithm": "hnsw"}},
]
index = SearchIndex.from_dict({"index": {"name": "pages", "prefix": "page", "storage_type": "json"}, "fields": fields}, redis_url=url)
index.create()
shared = {"vectorizer": CustomVectorizer(embed), "redis_url": url}
cache = SemanticCache("answers", distance_threshold=0.0005, ttl=3600, filterable_fields=[{"name": "user", "type": "tag"}], **shared)
history = SemanticMessageHistory("chat", session_tag="ada-1", distance_threshold=0.0005, **shared)


def equal(got: object, want: object) -> None:
    assert got == want, f"got {got}, want {want}"


def numbers(rows: list[dict]) -> list[int]:
    return [int(row["n"]) for row in rows]


def incr() -> int:
    n = index.query(CountQuery()) + 1
    page = {"n": n, "at": f"{n},50", "title": "running foxes" if n == 2 else "a dog", "v": embed(str(n))}
    index.load([page | ({"kind": "odd-one"} if n % 2 else {})], id_field="n", ttl=3600)
    equal(numbers(index.query(VectorQuery(page["v"], "v", ["n"], num_results=1000))), list(range(n, 0, -1)))
    cache.store(f"question {n}", f"answer {n}", filters={"user": "ada-1"})
    equal([hit["response"] for hit in cache.check(f"again {n}", num_results=9)], [f"answer {n}"])
    history.add_message({"role": "user", "content": f"message {n}"})
    equal(history.get_recent(top_k=1000, as_text=True), [f"message {i + 1}" for i in range(n)])
    return n


def first() -> None:
    found = SearchIndex.from_existing("pages", redis_url=url)
    equal(found.schema.to_dict(), index.schema.to_dict())
    start = embed("0")
    equal(numbers(found.query(VectorQuery(start, "v", ["n"], Tag("kind").is_missing() & (Num("n") > 2), num_results=2))), [4, 6])
    equal(numbers(found.query(VectorRangeQuery(start, "v", ["n"], Tag("kind") == "odd-one", distance_threshold=0.015))), [1, 3])
    either = (Text("title") % "fox*") | (Geo("at") == GeoRadius(5, 50, 80, "km"))
    equal([numbers(page) for page in found.paginate(FilterQuery(either, ["n"], sort_by="n"), 3)], [[2, 4, 5], [6]])
    # With stop words, the library would download a list of them.
    equal(numbers(found.query(TextQuery("dog fox", "title", return_fields=["n"], num_results=1, stopwords=None))), [2])
    equal(numbers(found.query(AggregateHybridQuery("fox", "title", start, "v", return_fields=["n"], num_results=3, stopwords=None))), [2, 1, 3])

    equal(cache.check("again 3", filter_expression=Tag("user") == "bob"), [])
    cache.drop(keys=[cache.check("again 3", filter_expression=Tag("user") == "ada-1")[0]["key"]])
    equal(cache.check("again 3"), [])
    equal(history.get_relevant("about 4", as_text=True), ["message 4"])
    routes = [Route(name=name, references=texts, distance_threshold=0.1) for name, texts in {"low": ["1", "2"], "high": ["8", "9"]}.items()]
    router = SemanticRouter("topics", routes, **shared)
    equal([router("3").name, router("40").name], ["low", None])
    equal([match.name for match in router.route_many("7", max_k=2)], ["high", "low"])

    found.delete(drop=True)
    equal([index.exists(), index.fetch("1")], [False, None])


for line in sys.stdin:
    request = json.loads(line)
    try:
        reply = {"value": {"incr": incr, "first": first}[request["op"]]()}
    except Exception:
        reply = {"error": traceback.format_exc()}
    print(json.dumps({"id": request["id"], **reply}), flush=True)
