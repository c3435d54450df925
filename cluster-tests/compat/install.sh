#!/usr/bin/env bash
# Installs a pinned client or suite from its registry into build/compat/NAME, unless it is there.
#   install.sh franz-go|franz-secure|go|go-readers|librdkafka|kafkajs|kafka-python|python|java-VERSION|rsyslog|streams
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
name=${1:?usage: install.sh NAME}
clients=$(realpath -m "$here/../../build/compat")
home=$clients/$name
FRANZ_GO=v1.22.3
GO_CLIENTS=(github.com/IBM/sarama@v1.62.0 github.com/segmentio/kafka-go@v0.4.51)
export GOPATH=$clients/gopath GOMODCACHE=$clients/gopath/mod GOCACHE=$clients/gopath/cache GOFLAGS=-modcacherw

install_franz-go() {
    go mod init suite
    go get -t "github.com/twmb/franz-go/pkg/kgo@$1"
    go test -vet=off -c -o kgo.test github.com/twmb/franz-go/pkg/kgo
}

install_franz-secure() {
    cp "$here/secure_franz.go" .
    go mod init secure
    go get "github.com/twmb/franz-go/pkg/"{kgo,sasl/scram}"@$FRANZ_GO"
    go build -o secure_franz secure_franz.go
}

install_go() {
    cp "$here/go_clients.go" .
    go mod init clients
    go get "${GO_CLIENTS[@]}"
    go build -o go_clients go_clients.go
}

install_go-readers() {
    cp "$here/go_readers.go" .
    go mod init readers
    go get "${GO_CLIENTS[@]}" "github.com/twmb/franz-go/pkg/kgo@$FRANZ_GO"
    go build -o go_readers go_readers.go
}

install_python() {
    python3 -m venv .
    bin/pip install --quiet --no-cache-dir confluent-kafka==2.16.2 kafka-python==3.0.13 aiokafka==0.15.0 \
        cramjam==2.15.1 lz4==4.4.5 python-snappy==0.7.3 zstandard==0.26.0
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

maven() { # ARTIFACT VERSION OPTION...
    cat >pom.xml <<P
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>peer</groupId><artifactId>client</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>$1</artifactId><version>$2</version></dependency>
  </dependencies>
</project>
P
    mvn -q -B dependency:copy-dependencies -DoutputDirectory=libs "${@:3}"
}
install_streams() { maven kafka-streams "$1" -DincludeArtifactIds=kafka-streams,rocksdbjni; }
install_java() { maven kafka-clients "$1"; }

case $name in
franz-go) version=$FRANZ_GO ;;
franz-secure) version=$FRANZ_GO-$(cksum <"$here/secure_franz.go" | tr ' ' -) ;;
librdkafka) version=1.10.1 ;;
kafkajs) version=2.2.4 ;;
streams) version=4.4.0 ;;
java-*) version=${name#java-} name=java ;;
go) version=$({ echo "${GO_CLIENTS[@]}" && cat "$here/go_clients.go"; } | cksum | tr ' ' -) ;;
go-readers) version=$({ echo "${GO_CLIENTS[@]}" $FRANZ_GO && cat "$here/go_readers.go"; } | cksum | tr ' ' -) ;;
python) version=$(declare -f install_python | cksum | tr ' ' -) ;;
kafka-python | rsyslog) version=debian ;;
*) echo "install.sh: there is no client '$name'" >&2 && exit 2 ;;
esac
[ ! -f "$home/installed-$version" ] || exit 0
rm -rf "$home"
mkdir -p "$home"
cd "$home"
"install_$name" "$version"
touch "installed-$version"
