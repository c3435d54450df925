#!/usr/bin/env bash
# Installs a pinned client or suite from its registry into build/compat/NAME, unless it is there.
#   install.sh franz-go|franz-secure|go|go-oauth|go-producers|go-readers|go-transactions|librdkafka|kafkajs|
#              kafka-python|python|java-VERSION|tools-VERSION|broker-VERSION|rsyslog|streams|flink|oidc-provider|
#              keycloak|apicurio|seaweedfs|go-tools|kaskade|serializers|kafka-tests
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
name=${1:?usage: install.sh NAME}
clients=$(realpath -m "$here/../../build/compat")
home=$clients/$name
FRANZ_GO=v1.22.6
GO_CLIENTS=(github.com/IBM/sarama@v1.63.0 github.com/segmentio/kafka-go@v0.4.51)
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

build_go() { # PROGRAM
    cp "$here/$1.go" .
    go mod init "$1"
    go get "${GO_CLIENTS[@]}" "github.com/twmb/franz-go/pkg/kgo@$FRANZ_GO"
    go build -o "$1" "$1.go"
}
install_go-oauth() { build_go go_oauth; }
install_go-producers() { build_go go_producers; }
install_go-readers() { build_go go_readers; }
install_go-transactions() { build_go go_transactions; }

install_go-tools() {
    cp "$here/go_tools.go" .
    go mod init tools
    go get "github.com/twmb/franz-go/pkg/kgo@$FRANZ_GO" github.com/twmb/franz-go/pkg/kadm@v1.20.1
    go build -o go_tools go_tools.go
}

install_kaskade() {
    python3 -m venv .
    bin/pip install --quiet --no-cache-dir --no-compile "kaskade==$1"
}

install_python() {
    python3 -m venv .
    bin/pip install --quiet --no-cache-dir confluent-kafka==2.16.2 kafka-python==3.0.13 aiokafka==0.15.0 \
        cramjam==2.16.0 lz4==4.4.5 python-snappy==0.7.3 zstandard==0.26.0
}

install_serializers() {
    python3 -m venv .
    bin/pip install --quiet --no-cache-dir --no-compile 'confluent-kafka[avro,json,protobuf]==2.16.2' avro==1.12.2
}

# Confluent's npm package carries the source and tests of librdkafka 2.16.0.
install_librdkafka() {
    npm pack --silent --cache npm "@confluentinc/kafka-javascript@$1"
    tar xzf ./*.tgz --strip-components 3 package/deps/librdkafka
    ./configure --disable-curl --disable-gssapi --disable-optimization --disable-debug-symbols --no-download
    make -j "$(nproc)" libs
    make -j "$(nproc)" -C tests build
}

from_npm() { npm install --loglevel error --cache npm --prefix . --ignore-scripts --no-audit --no-fund "$1"; }
install_kafkajs() { from_npm "kafkajs@$1"; }
install_oidc-provider() { from_npm "oidc-provider@$1"; }

install_seaweedfs() {
    micromamba create --quiet --yes --prefix "$PWD/env" --override-channels --channel conda-forge "seaweedfs=$1"
}

# Debian's packages are unpacked, not installed, so that no system logger starts.
unpack() {
    local file
    apt-get download -qq "$@"
    for file in ./*.deb; do dpkg-deb -x "$file" .; done
}
install_kafka-python() { unpack python3-{kafka,lz4,snappy,zstandard}; } # they need Debian's own Python
install_rsyslog() { unpack rsyslog rsyslog-kafka libestr0 libfastjson4 liblognorm5; }

maven() { # "GROUP:ARTIFACT:VERSION..." OPTION...
    local one group artifact number
    {
        echo '<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>'
        echo '<groupId>peer</groupId><artifactId>client</artifactId><version>1</version><dependencies>'
        for one in $1; do
            IFS=: read -r group artifact number <<<"$one"
            echo "<dependency><groupId>$group</groupId><artifactId>$artifact</artifactId>"
            echo "<version>$number</version></dependency>"
        done
        echo '</dependencies></project>'
    } >pom.xml
    mvn -q -B dependency:copy-dependencies -DoutputDirectory=libs "${@:2}"
}
install_streams() { maven "org.apache.kafka:kafka-streams:$1" -DincludeArtifactIds=kafka-streams,rocksdbjni; }
install_java() { maven "org.apache.kafka:kafka-clients:$1"; }
install_broker() { maven "org.apache.kafka:kafka_2.13:$1"; }
install_tools() { maven "org.apache.kafka:kafka-tools:$1" -DexcludeTransitive; }
install_flink() { # CONNECTOR_FLINK
    local flink=org.apache.flink:flink
    maven "$flink-connector-kafka:${1%_*} $flink-clients:${1#*_} $flink-connector-base:${1#*_}
        org.slf4j:slf4j-simple:1.7.36"
}
# 4.4 has moved TransactionsTest and a few others into a module that is not published.
install_kafka-tests() { # OLDER-RELEASE_CHECKSUM
    cp "$here/kafka_tests/pom.xml" .
    mvn -q -B dependency:copy-dependencies -DoutputDirectory=libs
    mvn -q -B dependency:copy "-Dartifact=org.apache.kafka:kafka_2.13:${1%_*}:jar:test" -DoutputDirectory=older
}
maven_archive() { # ARTIFACT TAR_OPTION...
    mvn -q -B dependency:copy "-Dartifact=$1" -DoutputDirectory=.
    mkdir dist
    tar xzf ./*.tar.gz -C dist "${@:2}"
    rm ./*.tar.gz
}
install_keycloak() { maven_archive "org.keycloak:keycloak-quarkus-dist:$1:tar.gz" --strip-components 1; }
install_apicurio() { maven_archive "io.apicurio:apicurio-registry-app:$1:tar.gz:all"; }

case $name in
franz-go) version=$FRANZ_GO ;;
franz-secure) version=$FRANZ_GO-$(cksum <"$here/secure_franz.go" | tr ' ' -) ;;
go-tools) version=$FRANZ_GO-$(cksum <"$here/go_tools.go" | tr ' ' -) ;;
kaskade) version=5.1.0 ;;
librdkafka) version=1.11.1 ;;
kafkajs) version=2.2.4 ;;
oidc-provider) version=9.17.0 ;;
keycloak) version=26.7.3 ;;
apicurio) version=3.3.3 ;;
seaweedfs) version=4.18 ;;
streams) version=4.4.0 ;;
kafka-tests) version=4.3.2_$(cksum <"$here/kafka_tests/pom.xml" | tr ' ' -) ;;
flink) version=5.0.0-2.2_2.2.1 ;;
java-* | tools-* | broker-*) version=${name#*-} name=${name%%-*} ;;
go) version=$({ echo "${GO_CLIENTS[@]}" && cat "$here/go_clients.go"; } | cksum | tr ' ' -) ;;
go-oauth | go-producers | go-readers | go-transactions)
    version=$({ echo "${GO_CLIENTS[@]}" $FRANZ_GO && cat "$here/${name/-/_}.go"; } | cksum | tr ' ' -)
    ;;
python | serializers | kafka-python) version=$(declare -f "install_$name" | cksum | tr ' ' -) ;;
rsyslog) version=debian ;;
*) echo "install.sh: there is no client '$name'" >&2 && exit 2 ;;
esac
[ ! -f "$home/installed-$version" ] || exit 0
[ -n "${STELE_DOWNLOADING:-}" ] || exec "$here/../../tools/download.sh" "$home.lock" "$0" "$@"
rm -rf "$home"
mkdir -p "$home"
cd "$home"
"install_$name" "$version"
touch "installed-$version"
