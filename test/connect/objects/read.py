"""read.py pyarrow|spark DIRECTORY... prints the rows of each directory's files as a line of JSON.

For Spark, the name of a directory's parent starts with the format.
`read.py write PATH` writes a Parquet file with pyarrow.
`read.py show DIRECTORY` prints the first row of a directory as Python values.
"""

import datetime
import decimal
import json
import os
import sys
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from pyarrow import fs


def plain(value: object) -> object:
    """Returns a value as JsonFormat writes it, without its nulls."""
    if isinstance(value, dict):
        return {k: plain(v) for k, v in value.items() if v is not None}
    if isinstance(value, list):
        return {k: plain(v) for k, v in value} if value and isinstance(value[0], tuple) else [plain(v) for v in value]
    if isinstance(value, datetime.datetime):
        return round(value.timestamp() * 1000)
    if isinstance(value, datetime.date):
        return (value - datetime.date(1970, 1, 1)).days
    return float(value) if isinstance(value, decimal.Decimal) else value


def s3() -> "fs.S3FileSystem":
    from pyarrow import fs

    env = os.environ
    return fs.S3FileSystem(
        endpoint_override=env["AWS_ENDPOINT_URL"],
        region=env["AWS_REGION"],
        access_key=env["AWS_ACCESS_KEY_ID"],
        secret_key=env["AWS_SECRET_ACCESS_KEY"],
    )


def with_pyarrow(directory: str) -> list[Any]:
    import fastavro
    from pyarrow import fs, parquet
    from pyarrow import json as arrow_json

    rows: list[Any] = []
    bucket = s3()
    for info in bucket.get_file_info(fs.FileSelector(directory, recursive=True)):
        if not info.is_file:
            continue
        if info.extension == "parquet":
            rows += parquet.ParquetFile(bucket.open_input_file(info.path)).read().to_pylist()
        elif info.extension == "avro":
            rows += fastavro.reader(bucket.open_input_file(info.path))
        else:
            rows += arrow_json.read_json(bucket.open_input_stream(info.path)).to_pylist()
    return rows


def with_spark(directory: str) -> list[Any]:
    from pyspark.sql import SparkSession

    spark = SparkSession.builder.master("local[2]").config("spark.ui.enabled", "false").getOrCreate()
    frame = spark.read.option("mergeSchema", True).format(directory.split("/")[-2].split("-")[0]).load(directory)
    rows = [row.asDict(recursive=True) for row in frame.drop("dt", "partition", "at_second").collect()]
    # Spark skips row groups and pages by their statistics.
    if frame.where("amount < 0").count() != sum(row["amount"] < 0 for row in rows):
        sys.exit("a filter loses rows")
    return rows


def write(path: str) -> None:
    import pyarrow as pa
    from pyarrow import parquet

    table = pa.table(
        {
            "id": pa.array([1, 2**32 - 1], pa.uint32()),
            "at": pa.array([1, None], pa.timestamp("us")),
            "price": pa.array([decimal.Decimal("-1.25"), None], pa.decimal128(20, 2)),
            "lines": [[{"tags": ["a", None]}, {"tags": []}], []],
            "attrs": pa.array([[("k", 1)], None], pa.map_(pa.string(), pa.int16())),
        }
    )
    parquet.write_table(table, path, filesystem=s3(), row_group_size=1)


if sys.argv[1] == "write":
    write(sys.argv[2])
elif sys.argv[1] == "show":
    print("|".join(f"{type(v).__name__} {v}" for v in with_pyarrow(sys.argv[2])[0].values()))
else:
    for name in sys.argv[2:]:
        print(json.dumps(plain(with_spark(name) if sys.argv[1] == "spark" else with_pyarrow(name))))
