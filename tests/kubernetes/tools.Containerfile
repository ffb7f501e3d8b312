# The image of the tests' own pods: applications with boto3, a webhook, and PostgreSQL.
FROM debian:12
RUN apt-get update && \
    apt-get install -y --no-install-recommends postgresql-common && \
    echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf && \
    apt-get install -y --no-install-recommends postgresql python3-boto3 && \
    rm -rf /var/lib/apt/lists/* /usr/lib/postgresql/*/lib/bitcode && \
    useradd --uid 7400 tester
