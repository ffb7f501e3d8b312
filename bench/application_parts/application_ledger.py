"""Checks a store's rows against the ledgers of app/ledger.js. Each row counts its own writes."""

from collections import Counter
from collections.abc import Iterable, Iterator

TABLES = ("items", "proposals", "limits", "requests", "products", "orders")

Entry = tuple[str, int, int]  # A key, its acknowledged writes, and those with an unknown outcome.
Holdings = dict[str, int]  # The count in each row of a table, by its key.


def wrong_rows(table: str, entries: Iterable[Entry], held: Holdings) -> Iterator[str]:
    """Each acknowledged write counts once, and each unknown one at most once."""
    least: Counter[str] = Counter()
    most: Counter[str] = Counter()
    for key, acknowledged, unknown in entries:
        least[key] += acknowledged
        most[key] += acknowledged + unknown
    for key in sorted(most.keys() | held.keys()):
        count = held.get(key, 0)
        if count < least[key]:
            yield f"{table} {key} has {count} writes, but {least[key]} were acknowledged"
        elif count > most[key]:
            yield f"{table} {key} has {count} writes, but at most {most[key]} were made"


def torn_sales(products: Holdings, orders: Holdings) -> Iterator[str]:
    """Even a sale with an unknown outcome has both effects or neither. An order's key is PRODUCT/NUMBER."""
    ordered = Counter(key.partition("/")[0] for key in orders)
    for product, count in sorted(products.items()):
        sold = count - 1  # The first write created the row.
        if sold != ordered[product]:
            yield f"the product {product} was sold {sold} times, but has {ordered[product]} orders"
