"""Steers schemathesis to what fuzz.sh has seeded, and keeps it from using that up."""

import zlib
from typing import Any

import schemathesis

SEEDED: dict[str, Any] = {"topic": "orders", "group": "billing", "queue": "mailer", "id": 1, "partition": 0, "offset": 0}
# Requests that destroy what they name get these instead.
SCRATCH: dict[str, Any] = {"topic": "scratch", "group": "scratch", "queue": "scratch-queue", "user": "scratch"}
POSITIONS = ["start", "end", "0", "7", "-3", "-9223372036854775808", "9223372036854775807", "@-15m", "@0", "@9999-12-31"]
FILTERS = ["value.n > 3", "key == nil", "1 / value.n > 0", 'headers["x"] contains "y"']
# Configs that no value lets stall the cluster, by the first segment of the path.
CONFIGS = {"topics": "delete.retention.ms", "brokers": "log.cleaner.backoff.ms", "queues": "share.retry.backoff"}
PARTITIONS_MAX = 8


@schemathesis.hook
def before_call(context: schemathesis.HookContext, case: schemathesis.Case, kwargs: dict[str, Any]) -> None:
    # The choice depends only on the request, so that a failure can be reproduced.
    choice = zlib.crc32(ascii((case.path_parameters, case.query, case.body)).encode())
    destroys = case.method.upper() == "DELETE" or case.path.endswith(("/trim", "/partitions"))
    names = SCRATCH if destroys else SEEDED
    if choice % 4 != 0:
        for name in names.keys() & (case.path_parameters or {}).keys():
            case.path_parameters[name] = names[name]
    for values in (case.query, case.body):
        if not isinstance(values, dict):
            continue
        if choice // 4 % 2 == 0:
            make_plausible(values, choice // 8)
            name_real_settings(values, case.path)
        limit_partitions(values)


def make_plausible(values: dict[str, Any], choice: int) -> None:
    """Replaces the strings that have a syntax of their own, which random ones never follow."""
    for name, options in {"to": POSITIONS, "before": POSITIONS, "from": ["newest", "oldest", *POSITIONS], "filter": FILTERS, "cursor": [""]}.items():
        if isinstance(values.get(name), str):
            values[name] = options[choice % len(options)]


def name_real_settings(values: dict[str, Any], path: str) -> None:
    """Gives random values the names of a real config, quota or principal, so that they reach the broker."""
    for field, name in {"configs": CONFIGS.get(path.split("/")[3]), "limits": "producer_byte_rate", "entity": "user"}.items():
        if name and isinstance(values.get(field), dict) and values[field]:
            values[field] = {name: next(iter(values[field].values()))}
    if isinstance(values.get("acls"), list):
        for rule in values["acls"]:
            if isinstance(rule, dict):
                rule.update(host="*", principal=f"User:{rule.get('principal')}")


def limit_partitions(values: dict[str, Any]) -> None:
    """Keeps valid counts small: a hundred topics of 10,000 partitions would only test the machine."""
    for name in ("partitions", "count"):
        if isinstance(values.get(name), int) and PARTITIONS_MAX < values[name] <= 10_000:
            values[name] = PARTITIONS_MAX
