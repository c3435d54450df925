# An image of steled and stele: the two static programs and the public CAs. From the root of the tree:
#     docker build -f deploy/Dockerfile -t stele .
# The target kafka adds a shell and scripts, and runs where apache/kafka does (docs/kafka-image.md):
#     docker build -f deploy/Dockerfile --target kafka -t stele-kafka -t stele-kafka:8.0.0 .
# deploy/base-image.sh makes the base where no image registry is reachable.
# `make dist` writes the same images without Docker. It reads the last two stages, with deploy/dist/oci.py.
ARG BASE=debian:bookworm-slim

FROM ${BASE} AS build
WORKDIR /src
COPY tools/deps.sh tools/toolchain.sh tools/
RUN tools/deps.sh image
# The libraries have a layer of their own, which a change of Stele's code keeps.
COPY CMakeLists.txt ./
COPY deploy/dist/common.sh deploy/dist/packages.* deploy/dist/sysroot.sh deploy/dist/
RUN deploy/dist/sysroot.sh "$(dpkg --print-architecture)"
COPY . .
RUN deploy/dist/programs.sh && deploy/root.sh /out && deploy/kafka/root.sh /out-kafka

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
