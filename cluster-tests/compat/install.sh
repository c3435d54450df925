#!/usr/bin/env bash
# Installs a pinned client or suite from its registry into build/compat/NAME, unless it is there.
#   install.sh franz-go|librdkafka|kafkajs|kafka-python|rsyslog|streams
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
name=${1:?usage: install.sh NAME}
home=$here/../../build/compat/$name

install_franz-go() {
    export GOPATH=$PWD/go GOMODCACHE=$PWD/go/mod GOCACHE=$PWD/go/cache GOFLAGS=-modcacherw
    go mod init suite
    go get -t "github.com/twmb/franz-go/pkg/kgo@$1"
    go test -vet=off -c -o kgo.test github.com/twmb/franz-go/pkg/kgo
}

# Confluent's npm package carries the source and tests of librdkafka 2.15.1.
install_librdkafka() {
    npm pack --silent --cache npm "@confluentinc/kafka-javascript@$1"
    tar xzf ./*.tgz --strip-components 3 package/deps/librdkafka
    ./configure --disable-curl --disable-gssapi --disable-optimization --disable-debug-symbols --no-download
    make -j "$(nproc)" libs
    make -j "$(nproc)" -C tests build
}

install_kafkajs() { npm install --silent --cache npm --prefix . --ignore-scripts --no-audit --no-fund "kafkajs@$1"; }

# Debian's packages are unpacked, not installed, so that no system logger starts.
unpack() {
    local file
    apt-get download -qq "$@"
    for file in ./*.deb; do dpkg-deb -x "$file" .; done
}
install_kafka-python() { unpack python3-kafka; }
install_rsyslog() { unpack rsyslog rsyslog-kafka libestr0 libfastjson4 liblognorm5; }

install_streams() {
    cat >pom.xml <<P
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>peer</groupId><artifactId>streams</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-streams</artifactId><version>$1</version></dependency>
  </dependencies>
</project>
P
    mvn -q -B dependency:copy-dependencies -DoutputDirectory=libs -DincludeArtifactIds=kafka-streams,rocksdbjni
}

case $name in
franz-go) version=v1.22.3 ;;
librdkafka) version=1.10.1 ;;
kafkajs) version=2.2.4 ;;
streams) version=4.4.0 ;;
kafka-python | rsyslog) version=debian ;;
*) echo "install.sh: there is no client '$name'" >&2 && exit 2 ;;
esac
[ ! -f "$home/installed-$version" ] || exit 0
rm -rf "$home"
mkdir -p "$home"
cd "$home"
"install_$name" "$version"
touch "installed-$version"
