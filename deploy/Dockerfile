# An image of steled and stele: the two programs, the libraries that they load, and the public CAs. From the root of the tree:
#     docker build -f deploy/Dockerfile -t stele .
# The target kafka adds a shell and scripts, and runs where apache/kafka does (docs/kafka-image.md):
#     docker build -f deploy/Dockerfile --target kafka -t stele-kafka -t stele-kafka:8.0.0 .
# deploy/base-image.sh makes the base where no image registry is reachable.
ARG BASE=debian:bookworm-slim

FROM ${BASE} AS build
WORKDIR /src
COPY tools/deps.sh tools/
RUN tools/deps.sh image
COPY . .
RUN cmake --preset release && cmake --build build/release --target steled stele
RUN deploy/root.sh /out build/release/bin/steled build/release/bin/stele && \
    deploy/kafka/root.sh /out-kafka build/release/bin/steled build/release/bin/stele

# Like apache/kafka, it has no entry point and no health check, because Testcontainers and compose files bring their own.
FROM scratch AS kafka
COPY --from=build /out-kafka/ /
USER 1000:1000
VOLUME ["/etc/kafka/secrets", "/var/lib/kafka/data", "/mnt/shared/config"]
EXPOSE 9092
ENV PATH=/usr/bin:/opt/kafka/bin STELE_READY_FILE=/dev/shm/steled-{container}.ready
CMD ["/etc/kafka/docker/run"]

FROM scratch AS stele
COPY --from=build /out/ /
USER 7835:7835
VOLUME /var/lib/stele
EXPOSE 7835
ENV PATH=/usr/bin STELED_LOG_DIRS=/var/lib/stele STELED_LISTENERS=PLAINTEXT://:7835 STELE_READY_FILE=/dev/shm/steled-{container}.ready
# Healthy is a node that serves and knows a leader of the cluster that it forms with others, or alone.
HEALTHCHECK --interval=2s --timeout=5s --start-period=60s --retries=5 CMD ["steled", "--health"]
# SIGTERM stops it cleanly, also as the first process.
STOPSIGNAL SIGTERM
WORKDIR /var/lib/stele
ENTRYPOINT ["steled"]
