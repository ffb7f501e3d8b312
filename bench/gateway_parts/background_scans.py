"""background_scans.py AWS_ENV HOST TABLE SEGMENTS: scans a table through DynamoDB's API, a thread for each segment.

It does not parse the items, so it asks faster than an SDK would.
"""

import concurrent.futures
import http.client
import json
import sys

from gateway_parts.gateway_requests import Signer, read_env

LAST_KEY = b'"LastEvaluatedKey":'


def scan(signer: Signer, table: str, segment: int, segments: int) -> None:
    connection = http.client.HTTPConnection(signer.host, timeout=60)
    request: dict[str, object] = {"TableName": table, "Segment": segment, "TotalSegments": segments}
    while True:
        body = json.dumps(request).encode()
        connection.request("POST", "/", body, signer.headers("Scan", body))
        response = connection.getresponse()
        page = response.read()
        if response.status != 200:
            sys.exit(f"a scan failed: {page.decode()}")
        at = page.rfind(LAST_KEY)
        if at < 0:
            return
        request["ExclusiveStartKey"] = json.JSONDecoder().raw_decode(page[at + len(LAST_KEY):].decode())[0]


def main() -> None:
    env, host, table, segments = read_env(sys.argv[1]), sys.argv[2], sys.argv[3], int(sys.argv[4])
    with concurrent.futures.ThreadPoolExecutor(segments) as threads:
        list(threads.map(lambda segment: scan(Signer(env, host), table, segment, segments), range(segments)))


if __name__ == "__main__":
    main()
