"""The cluster clients of redis-py and RedisVL, on a cluster with several groups."""

import numpy
from common import DIMENSIONS, URL, WRITES, embed, same
from redis import RedisCluster
from redis.commands.search import reducers
from redis.commands.search.aggregation import AggregateRequest
from redisvl.index import SearchIndex
from redisvl.query import CountQuery, FilterQuery, VectorQuery
from redisvl.query.filter import Num, Tag

COUNT = 200
client = RedisCluster.from_url(URL, protocol=2, socket_timeout=None)
vector = {"dims": DIMENSIONS, "distance_metric": "l2", "algorithm": "flat"}
fields = [
    {"name": "team", "type": "tag"},
    {"name": "n", "type": "numeric", "attrs": {"sortable": True}},
    {"name": "v", "type": "vector", "attrs": vector},
]
schema = {"index": {"name": "vl", "prefix": "vl"}, "fields": fields}
index = SearchIndex.from_dict(schema, redis_client=client)


def vector_of(n):
    return [value + n for value in embed("")]


if WRITES:
    index.create(overwrite=True, drop=True)
    rows = [
        {"id": n, "team": f"t{n % 4}", "n": n, "v": numpy.float32(vector_of(n)).tobytes()}
        for n in range(COUNT)
    ]
    index.load(rows, id_field="id")

same(index.exists(), True)
same(SearchIndex.from_existing("vl", redis_client=client).schema.field_names, ["team", "n", "v"])
same(int(index.info()["num_docs"]), COUNT)
same(index.query(CountQuery(Tag("team") == "t1")), COUNT // 4)
nearest = VectorQuery(vector_of(50.2), "v", ["n"], Num("n") != 51, num_results=3)
same([row["n"] for row in index.query(nearest)], ["50", "49", "52"])
ordered = FilterQuery(Num("n") >= 0, ["n"], sort_by="n")
pages = index.paginate(ordered, page_size=64)
same([int(row["n"]) for page in pages for row in page], list(range(COUNT)))

search = client.ft("vl")
sums = AggregateRequest("*").group_by("@team", reducers.sum("@n").alias("sum")).sort_by("@team")
same([int(row[3]) for row in search.aggregate(sums).rows], [4900, 4950, 5000, 5050])
page = search.aggregate(AggregateRequest("*").load("@n").cursor(count=64))
numbers = [int(row[1]) for row in page.rows]
while page.cursor.cid != 0:
    page = search.aggregate(page.cursor)
    numbers += [int(row[1]) for row in page.rows]
same(sorted(numbers), list(range(COUNT)))

if not WRITES:
    index.delete(drop=True)
    same((index.exists(), client.keys("vl:*", target_nodes=RedisCluster.PRIMARIES)), (False, []))
