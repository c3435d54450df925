#!/usr/bin/env bash
# root.sh DIR PROGRAM...: the files of the image for Kafka's users. Beside the programs it has what start scripts and
# health checks expect of apache/kafka: bash, BusyBox, nc, the user appuser and that user's directories.
# Needs root and `tools/deps.sh image`.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
dir=$1

"$here/../root.sh" "$@" /bin/bash /bin/busybox /bin/nc.openbsd
for package in bash busybox netcat-openbsd; do
    install -D -m 644 "/usr/share/doc/$package/copyright" "$dir/usr/share/doc/$package/copyright"
done
ln -s usr/bin "$dir/bin"
ln -s bash "$dir/usr/bin/sh"
ln -s nc.openbsd "$dir/usr/bin/nc" # BusyBox's lacks -z
for applet in $(/bin/busybox --list); do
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
