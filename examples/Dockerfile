# The programs of the examples, as Debian ships them.
FROM docker.io/library/debian:stable-slim
COPY packages.txt /
RUN apt-get update && xargs apt-get install --yes --no-install-recommends </packages.txt && rm -r /var/lib/apt/lists
