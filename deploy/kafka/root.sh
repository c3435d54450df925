#!/usr/bin/env bash
# Lays out the files of the image for Kafka's users:  root.sh DIRECTORY [ARCHITECTURE]
# Beside those of ../root.sh it has what start scripts and health checks expect of apache/kafka: bash, BusyBox, nc, the
# user appuser and that user's directories.
# shellcheck source=deploy/dist/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../dist/common.sh"
here=$root/deploy/kafka
dir=${1:?usage: root.sh DIRECTORY [ARCHITECTURE]}
choose "${2:-$native}"

"$here/../root.sh" "$dir" "$arch" shell

# add NAME DIRECTORY: copies that file of a package, and the libraries that it needs.
add() {
    local file library
    [ ! -e "$dir$2/$1" ] || return 0
    file=$(cd "$packages" && packages_with shell | xargs -I PACKAGE find PACKAGE -path "*${2#/usr}/$1")
    [ -n "$file" ] || die "no package with the role shell in packages.txt has $1"
    install -D "$packages/$file" "$dir$2/$1"
    for library in $(readelf --dynamic "$dir$2/$1" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p'); do
        add "$library" "/usr/lib/$triple"
    done
}
for program in bash busybox nc.openbsd; do add "$program" /usr/bin; done
loader=$(readelf --program-headers "$dir/usr/bin/bash" | sed -n 's/.*interpreter: \(.*\)\]/\1/p')
mkdir "$dir${loader%/*}"
ln -s "../usr/lib/$triple/${loader##*/}" "$dir$loader"

ln -s usr/bin "$dir/bin"
ln -s bash "$dir/usr/bin/sh"
ln -s nc.openbsd "$dir/usr/bin/nc" # BusyBox's lacks -z
applets=$(env -u LD_PRELOAD "${emulator[@]}" "$dir$loader" --library-path "$dir/usr/lib/$triple" \
    "$dir/usr/bin/busybox" --list) # fakeroot's library does not suit this loader
for applet in $applets; do
    [ -e "$dir/usr/bin/$applet" ] || ln -s busybox "$dir/usr/bin/$applet"
done
"$here/scripts.sh" "$dir"

rmdir "$dir/var/lib/stele"
printf '%s\n' root:x:0:0:root:/:/bin/bash appuser:x:1000:1000::/home/appuser:/bin/bash >"$dir/etc/passwd"
printf '%s\n' root:x:0: appuser:x:1000: >"$dir/etc/group"
install -d -m 1777 "$dir/tmp"
# A new volume takes the owner of the directory that it is mounted on.
mkdir -p "$dir"/{usr/sbin,home/appuser,var/lib/kafka/data,bitnami/kafka,kafka,tmp/kafka-logs,tmp/kraft-combined-logs}
chown -R 1000:0 "$dir"/{home/appuser,var/lib/kafka,bitnami,kafka,tmp/*,opt/kafka,etc/kafka,etc/confluent,mnt/shared/config}
chmod -R g+w "$dir"/{var/lib/kafka,bitnami,kafka,tmp/*}
