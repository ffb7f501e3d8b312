"""The causes for which a mapping may be stopped, worked out from the catalogue without the pair's help."""

from catalogue import names, primary_key, stored

NUMBERS = ("integer", "bigint")


def true_causes(catalogue, mapping, select_works):
    """`select_works`: PostgreSQL accepts the mapping's SELECT."""
    found = set()
    for source in mapping.sources:
        table = catalogue.tables.get(source.table)
        if table is None or table.kind not in "rp" or not table.logged:
            found.add("table")
            continue
        wrong_identity = _wrong_identity(catalogue, table, source, gives_key=source is mapping.sources[0])
        holds = {
            "target": _other_key_type(mapping, table, source),
            "columns": wrong_identity or not select_works or _wrong_columns(mapping, table, source),
            "identity": wrong_identity,
            "key": source.unique and not _is_unique(table, source.needs),
            "unsent": _has_unsent_rows(catalogue, table),
            "publication": _wrong_publication(catalogue, mapping, table, source),
        }
        found.update(cause for cause, true in holds.items() if true)
    return found


def _is_unique(table, columns):
    return any(index.identifies and names(table, index.numbers) <= columns for index in table.indexes)


def _identity(table):
    """The columns of its replica identity. Empty: it has no usable one."""
    if table.identity == "f":
        return {column.name for column in table.columns}
    for index in table.indexes:
        if index.identifies and {"d": index.primary, "i": index.identity, "n": False}[table.identity]:
            return names(table, index.numbers)
    return set()


def _wrong_identity(catalogue, table, source, gives_key):
    if gives_key and table.identity != "f" and _identity(table) != source.needs:
        return True
    for member in catalogue.family(table) if table.kind == "p" else [table]:
        identity = _identity(member)
        generated = any(column.generated and column.name in identity for column in member.columns)
        if not source.needs <= identity or (generated and catalogue.version >= 18):
            return True
    return False


def _other_key_type(mapping, table, source):
    """The table in Fastpath has numbers as keys."""
    keys = [column for column in stored(table) if column.name in source.needs]
    return source is mapping.sources[0] and mapping.number_key and any(column.type not in NUMBERS for column in keys)


def _wrong_columns(mapping, table, source):
    types = {column.name: column.type for column in stored(table)}
    if not (source.needs if mapping.joins else source.reads) <= types.keys():
        return True
    gives_key = source is mapping.sources[0]
    if not mapping.joins:
        return False
    # A query needs the primary key of its first table, and one row of each table that it does not aggregate.
    if gives_key and (primary_key(table) is None or names(table, primary_key(table).numbers) != source.needs):
        return True
    return source.unique and not _is_unique(table, source.needs)


def _has_unsent_rows(catalogue, table):
    below = catalogue.family(table)[1:]
    return any(table.kind == "r" or member.kind == "f" or not member.logged for member in below)


def _wrong_publication(catalogue, mapping, table, source):
    if catalogue.publishes_generated or (table.bound and any(each.published for each in catalogue.ancestors(table))):
        return True
    if table.published is None or table.published.numbers is None:
        return table.published is not None and table.published.filtered
    listed, sendable = names(table, table.published.numbers), {column.name for column in stored(table)}
    return table.published.filtered or not (source.reads if mapping.select else sendable) <= listed <= sendable
