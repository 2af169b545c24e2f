"""Runs the SQL that spoor generates.

The first line of standard input names the engine, and its URL if it is a server. Each following line is a request in JSON:
{"sql": "SELECT ..."}, or {"views": {"name": ["file.parquet"]}} for engines that need names for files. Each line of output answers one.
"""
import datetime
import decimal
import json
import math
import os
import sys
import tempfile


def plain(v):
    if isinstance(v, datetime.datetime):
        return v.replace(tzinfo=None).isoformat()
    if isinstance(v, decimal.Decimal):
        return int(v) if v == v.to_integral_value() else float(v)
    if isinstance(v, float) and not math.isfinite(v):
        return None
    return v


def duckdb():
    import duckdb
    connection = duckdb.connect()
    return lambda sql: connection.execute(sql).fetchall(), None


def clickhouse():
    import chdb
    def run(sql):
        return [json.loads(line) for line in str(chdb.query(sql, "JSONCompactEachRow")).splitlines()]
    return run, None


def spark():
    os.environ["TZ"] = "UTC"
    from pyspark.sql import SparkSession
    session = (
        SparkSession.builder.master("local[*]")
        .config("spark.ui.enabled", "false")
        .config("spark.sql.session.timeZone", "UTC")
        .config("spark.sql.warehouse.dir", tempfile.gettempdir())  # else Spark makes a directory here
        .getOrCreate()
    )
    session.sparkContext.setLogLevel("ERROR")
    def views(names):
        for name, files in names.items():
            session.read.option("mergeSchema", "true").parquet(*files).createOrReplaceTempView(name)
    return lambda sql: [tuple(row) for row in session.sql(sql).collect()], views


def trino(address):
    import urllib.parse
    import trino
    url = urllib.parse.urlsplit(address)
    user = urllib.parse.unquote(url.username or "spoor")
    password = os.environ.get("TRINO_PASSWORD")
    connection = trino.dbapi.connect(
        host=url.hostname, port=url.port or (443 if url.scheme == "https" else 80), http_scheme=url.scheme,
        catalog=url.path.strip("/"), user=user, auth=trino.auth.BasicAuthentication(user, password) if password else None,
        source="spoor",
    )
    def run(sql):
        with connection.cursor() as cursor:
            return cursor.execute(sql).fetchall()
    return run, None


answers = os.fdopen(os.dup(1), "w")
os.dup2(2, 1)  # engines print progress and logs
engine, *arguments = sys.stdin.readline().split()
run, views = {"duckdb": duckdb, "clickhouse": clickhouse, "spark": spark, "trino": trino}[engine](*arguments)
for line in sys.stdin:
    request = json.loads(line)
    try:
        if "views" in request:
            views(request["views"])
            answer = {}
        else:
            answer = {"rows": [[plain(v) for v in row] for row in run(request["sql"])]}
    except Exception as error:
        answer = {"error": str(error)}
    print(json.dumps(answer), file=answers, flush=True)
