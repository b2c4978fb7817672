"""RedisVL: indexes, all query classes, and the extensions."""

import asyncio

import numpy
from common import DIMENSIONS, URL, WRITES, embed, same
from redisvl.extensions.cache.embeddings import EmbeddingsCache
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import MessageHistory, SemanticMessageHistory
from redisvl.extensions.router import Route, SemanticRouter
from redisvl.index import AsyncSearchIndex, SearchIndex
from redisvl.query import AggregateHybridQuery, CountQuery, FilterQuery, MultiVectorQuery
from redisvl.query import HybridQuery, TextQuery, Vector, VectorQuery, VectorRangeQuery
from redisvl.query.filter import Geo, GeoRadius, Num, Tag, Text, Timestamp
from redisvl.utils.vectorize import CustomVectorizer

PEOPLE = [
    {"name": "ann", "job": "senior engineer", "age": 30, "team": "a-1", "at": "13.4,52.5"},
    {"name": "bob", "job": "doctor of engineering", "age": 45, "team": "b 2", "at": "2.35,48.85"},
    {"name": "cyd", "job": "nurse", "age": 22, "at": "13.5,52.5"},
]
VECTOR = {"dims": DIMENSIONS, "distance_metric": "cosine", "datatype": "float32"}


def check_index(storage):
    fields = [
        {"name": "name", "type": "tag", "attrs": {"sortable": True}},
        {"name": "team", "type": "tag", "attrs": {"index_missing": True}},
        {"name": "job", "type": "text", "attrs": {"weight": 2}},
        {"name": "age", "type": "numeric", "attrs": {"sortable": True}},
        {"name": "at", "type": "geo"},
        {"name": "v", "type": "vector", "attrs": {**VECTOR, "algorithm": "hnsw", "m": 8}},
        {"name": "w", "type": "vector", "attrs": {**VECTOR, "algorithm": "flat"}},
    ]
    about = {"name": f"people-{storage}", "prefix": f"p-{storage}", "storage_type": storage}
    index = SearchIndex.from_dict({"index": about, "fields": fields}, redis_url=URL)

    def stored(text):
        return embed(text) if storage == "json" else numpy.float32(embed(text)).tobytes()

    if WRITES:
        index.create()
        index.load([{"name": "old", "age": 1}])
        index.create(overwrite=True, drop=True)
        index.load([{"name": "cleared", "age": 1}])
        same(index.clear(), 1)
        rows = [{**each, "v": stored(each["job"]), "w": stored(each["name"])} for each in PEOPLE]
        index.load(rows, id_field="name")
    existing = SearchIndex.from_existing(about["name"], redis_url=URL)
    same(existing.schema.fields["v"].attrs, index.schema.fields["v"].attrs)
    same(existing.schema.fields["job"].attrs, index.schema.fields["job"].attrs)
    same(index.info()["num_docs"], 3)
    assert about["name"] in index.listall()

    def names(query):
        return " ".join(row["name"] for row in index.query(query))

    for expression, expected in [
        (Tag("team") == ["a-1", "b 2"], "ann bob"),
        (Tag("team") != "a-1", "bob cyd"),
        (Tag("team") % "b*", "bob"),
        (Tag("team").is_missing(), "cyd"),
        ((Num("age") > 22) & (Num("age") != 45), "ann"),
        (Num("age").between(22, 30, "left") | (Text("job") == "senior engineer"), "ann cyd"),
        (Text("job") % "engine*", "ann bob"),
        (Text("job") % "%%nrse%%", "cyd"),
        (Text("job") != "nurse", "ann bob"),
        (Geo("at") == GeoRadius(13.4, 52.5, 10, "km"), "ann cyd"),
        (Timestamp("age") < 25, "cyd"),
    ]:
        same(names(FilterQuery(expression, ["name"], sort_by="name")), expected)
    nurse = embed("nurse")
    same(index.query(CountQuery(Num("age") >= 30)), 2)
    same(names(VectorQuery(nurse, "v", ["name"], num_results=1, ef_runtime=50)), "cyd")
    older = {"filter_expression": Num("age") > 25, "hybrid_policy": "ADHOC_BF", "sort_by": "age"}
    same(names(VectorQuery(nurse, "v", ["name"], **older)), "ann bob")
    same(names(VectorRangeQuery(nurse, "v", ["name"], distance_threshold=0.1, epsilon=0.1)), "cyd")
    same(index.query(VectorQuery(nurse, "v", normalize_vector_distance=True))[0]["vector_distance"], "1.0")
    words = {"return_fields": ["name"], "stopwords": None}
    same(names(TextQuery("senior engineers", "job", **words)), "ann bob")
    same(names(TextQuery("nurse doctor", {"job": 2.0}, text_weights={"doctor": 5}, **words)), "bob cyd")
    same(names(AggregateHybridQuery("doctor", "job", nurse, "v", alpha=0.1, **words)), "bob cyd ann")
    same(names(HybridQuery("doctor", "job", nurse, "v", num_results=2, **words)), "bob cyd")
    linear = {"combination_method": "LINEAR", "linear_alpha": 0.01, "vector_search_method": "KNN"}
    same(names(HybridQuery("doctor", "job", nurse, "v", num_results=1, **linear, **words)), "cyd")
    vectors = [Vector(vector=nurse, field_name="v"), Vector(vector=embed("bob"), field_name="w", weight=3)]
    same(names(MultiVectorQuery(vectors, ["name"], num_results=2)), "bob cyd")
    same([len(page) for page in index.paginate(FilterQuery(None, ["name"]), page_size=2)], [2, 1])
    same([len(rows) for rows in index.batch_query([FilterQuery(Tag("name") == "ann")] * 2)], [1, 1])
    whole = FilterQuery(Tag("name") == "cyd")
    if storage == "json":
        same(index.query(whole)[0]["age"], 22)


check_index("hash")
check_index("json")


async def check_async():
    index = await AsyncSearchIndex.from_existing("people-json", redis_url=URL)
    same(await index.query(CountQuery(Tag("name") == "ann")), 1)
    await index.disconnect()


asyncio.run(check_async())

shared = {"vectorizer": CustomVectorizer(embed), "redis_url": URL}
cache = SemanticCache("answers", 0.3, ttl=600, filterable_fields=[{"name": "user", "type": "tag"}], **shared)
if WRITES:
    cache.store("what is the capital of France", "Paris", filters={"user": "a"}, metadata={"n": 1})
    cache.drop(keys=[cache.store("what is the capital of Spain", "Madrid")])
same([hit["response"] for hit in cache.check("the capital of France", num_results=5)], ["Paris"])
same(cache.check("the capital of France", filter_expression=Tag("user") == "b"), [])

embeddings = EmbeddingsCache(redis_url=URL)
if WRITES:
    embeddings.set("text", "model", [1.0, 2.0])
same(embeddings.get("text", "model")["embedding"], [1.0, 2.0])

plain = MessageHistory("chat", session_tag="s-1", redis_url=URL)
semantic = SemanticMessageHistory("memory", session_tag="s-1", distance_threshold=0.5, **shared)
for history in [plain, semantic]:
    if WRITES:
        history.store("tell me about whales", "they sing")
        history.add_message({"role": "user", "content": "dropped"})
        history.drop()
    same(history.get_recent(as_text=True), ["tell me about whales", "they sing"])
    same(history.get_recent(as_text=True, role="user"), ["tell me about whales"])
same(semantic.get_relevant("about whales", as_text=True), ["tell me about whales"])

routes = [
    Route(name="sports", references=["who won the game"], distance_threshold=0.5),
    Route(name="cooking", references=["bake a cake", "boil an egg"], distance_threshold=0.5),
]
router = SemanticRouter("topics", routes, **shared)
same(router("how to bake a cake").name, "cooking")
same(router("zebra").name, None)
same([match.name for match in router.route_many("who won", max_k=2, aggregation_method="min")], ["sports"])
same(len(router.get_route_references(route_name="cooking")), 2)
