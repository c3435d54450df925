# An image of steled and stele: the two programs, the libraries that they load, and nothing else; about 17 megabytes. From the root of the tree:
#     docker build -f deploy/Dockerfile -t stele .
# deploy/base-image.sh makes the base where no image registry is reachable.
ARG BASE=debian:bookworm-slim

FROM ${BASE} AS build
WORKDIR /src
COPY tools/deps.sh tools/
RUN tools/deps.sh build
COPY . .
RUN cmake --preset release && cmake --build build/release --target steled stele
RUN deploy/root.sh /out build/release/bin/steled build/release/bin/stele

FROM scratch AS stele
COPY --from=build /out/ /
USER 7835:7835
VOLUME /var/lib/stele
EXPOSE 7835
ENV PATH=/usr/bin STELED_LOG_DIRS=/var/lib/stele STELED_LISTENERS=PLAINTEXT://:7835
# Healthy is a node that serves and knows a leader of the cluster that it forms with others, or alone.
HEALTHCHECK --interval=2s --timeout=5s --start-period=60s --retries=5 CMD ["stele", "quorum", "status"]
# SIGTERM stops it cleanly, also as the first process.
STOPSIGNAL SIGTERM
WORKDIR /var/lib/stele
ENTRYPOINT ["steled"]
