#!/usr/bin/env bash
# Assembles the headers and static libraries that the programs are built with:  sysroot.sh ARCHITECTURE
# Only the compiler comes from this machine. Beside the sysroot it writes toolchain.cmake. It does nothing if the
# packages, the compiler and this script are unchanged.
# shellcheck source=deploy/dist/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
choose "${1:?usage: sysroot.sh ARCHITECTURE}"
"$scripts/packages.sh" "$arch"
stamp=$({ cat "$cache/versions" "${BASH_SOURCE[0]}" && "$compiler" --version && echo "$root"; } | sha256sum)
[ "$stamp" != "$(cat "$sysroot/stamp" 2>/dev/null)" ] || exit 0

echo "$arch: compiling the libraries that Debian has no static build of"
# The files of a new package can be older than Stele's objects, so those go too.
rm -rf "$sysroot" "$cache"/{sources,stele}
mkdir -p "$sysroot" "$cache/sources"
for name in $(packages_with linked build) libc6; do cp -a "$packages/$name/." "$sysroot"; done
rm -r "$sysroot/DEBIAN"
find "$sysroot" -type l -name '*.so' -delete # so that every -l finds the static library
libraries=$sysroot/usr/lib/$triple

flags=("--target=$triple" "--sysroot=$sysroot" --no-default-config
    "-ffile-prefix-map=$root/=" -ffunction-sections -fdata-sections)
# What Debian compiles its own libraries with.
hardened=(-O2 -fPIC -fstack-protector-strong -D_FORTIFY_SOURCE=2)
cat >"$cache/toolchain.cmake" <<END
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR ${triple%%-*})
set(CMAKE_C_COMPILER $compiler)
set(CMAKE_AR /usr/bin/$triple-ar)
set(CMAKE_RANLIB /usr/bin/$triple-ranlib)
set(CMAKE_STRIP /usr/bin/$triple-strip)
set(CMAKE_C_FLAGS_INIT "${flags[*]}")
set(CMAKE_EXE_LINKER_FLAGS_INIT -static-libgcc)
# Each Python has its own version of Unicode, from which console/fold_tables.py makes tables.
set(Python3_EXECUTABLE /usr/bin/python3)
set(CMAKE_LIBRARY_ARCHITECTURE $triple)
set(CMAKE_FIND_ROOT_PATH $sysroot)
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} $sysroot)
set(ENV{PKG_CONFIG_LIBDIR} $libraries/pkgconfig)
END
[ "$arch" = "$native" ] || echo "set(CMAKE_CROSSCOMPILING_EMULATOR ${emulator[0]})" >>"$cache/toolchain.cmake"

# enter PACKAGE: changes to its source, with Debian's patches.
enter() {
    download_source "$1" "$cache/sources/$1"
    cd "$cache/sources/$1"
    quietly dpkg-source --extract ./*.dsc tree
    cd tree
}
configure() {
    quietly cmake -G Ninja -B build --toolchain "$cache/toolchain.cmake" -DCMAKE_BUILD_TYPE=Release \
        -DCMAKE_C_FLAGS_RELEASE="${hardened[*]} -DNDEBUG" "$@"
}

enter libcjson-dev
quietly "$compiler" "${flags[@]}" "${hardened[@]}" -DENABLE_LOCALES -c cJSON.c
"$triple-ar" rcsD "$libraries/libcjson.a" cJSON.o

# The rule for arm64 assembly ignores DEBUG, so the sysroot is part of CC. It is written for GNU's assembler.
enter libisal-dev
quietly make -f Makefile.unx -j "$(nproc)" lib units=crc "host_cpu=${triple%%-*}" "AR=$triple-ar" \
    "CC=$compiler -fno-integrated-as ${flags[*]}" "DEBUG=${hardened[*]}" DEBUG_nasm=
cp bin/isa-l.a "$libraries/libisal.a"

# Debian's libcurl.a needs LDAP, Kerberos, SSH and more. This one has HTTP and HTTPS, and takes OpenSSL's default CAs.
# A cross build cannot try poll(), and would use select(), which fails for descriptors above 1023.
enter libcurl4-openssl-dev
configure -DCMAKE_INSTALL_PREFIX=/usr "-DCMAKE_INSTALL_LIBDIR=lib/$triple" -DHAVE_POLL_FINE=1 \
    -D{HTTP_ONLY,CURL_USE_OPENSSL,CURL_CA_FALLBACK,ENABLE_THREADED_RESOLVER,ENABLE_IPV6}=ON \
    -DCURL_CA_{BUNDLE,PATH}=none -DCURL_DISABLE_{ALTSVC,COOKIES,DOH,HSTS,NETRC}=ON \
    -DBUILD_{SHARED_LIBS,CURL_EXE,TESTING,EXAMPLES,LIBCURL_DOCS,MISC_DOCS}=OFF -DCURL_{ZLIB,BROTLI,ZSTD}=OFF \
    -DCURL_USE_{LIBPSL,LIBSSH2}=OFF -DUSE_{LIBIDN2,NGHTTP2,LIBRTMP}=OFF
quietly cmake --build build
quietly env "DESTDIR=$sysroot" cmake --install build

enter libcmocka-dev # for the unit tests
configure -DWITH_STATIC_LIB=ON -DWITH_EXAMPLES=OFF -DBUILD_SHARED_LIBS=OFF
quietly cmake --build build --target cmocka-static
cp build/src/libcmocka*.a "$libraries/libcmocka.a"

echo "$stamp" >"$sysroot/stamp"
