# podman build -t ringcached .        (or docker build -f Containerfile)
# podman run -p 11211:11211 ringcached -m 1024
# podman run -p 127.0.0.1:6379:6379 ringcached --profile=redis --no-protected-mode
# podman run -p 6379:6379 -e REDIS_PASSWORD ringcached --profile=redis
#
# Put options after the image name. For a warm restart, mount a tmpfs from the host and use -e:
# podman run -v /dev/shm/ringcached:/items ringcached -m 1024 -e /items/items
#
# Both images have redis-server and valkey-server, and Valkey's client as redis-cli and valkey-cli.
# This one also has the default command, the user and the volume of Redis' image:
# podman build --target redis -t ringcache-redis .
FROM debian:13-slim AS build
# Debian 13 has no GCC 16, so configure chooses Clang. script/release replaces this stage with the
# programs of the Debian package.
RUN apt-get update && apt-get install -y --no-install-recommends autoconf automake clang-22 libc6-dev libevent-dev libhiredis-dev libjansson-dev libluajit-5.1-dev liblzf-dev libsasl2-dev libssl-dev liburcu-dev liburing-dev libxxhash-dev libzstd-dev lua-cjson-dev make pkg-config systemtap-sdt-dev
COPY . /src
WORKDIR /src
RUN autoreconf -fi && mkdir /build && cd /build && /src/configure --prefix=/usr --with-lua --enable-sasl && make -j"$(nproc)" && make install-strip DESTDIR=/out

FROM debian:13-slim AS programs
# Volumes of the images of Redis and Valkey belong to user 999.
RUN groupadd -o -r -g 999 redis && useradd -o -r -g redis -u 999 redis && groupadd -o -r -g 999 valkey && useradd -o -r -g valkey -u 999 valkey && install -d -o redis -g redis -m 1777 /data
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates libevent-2.1-7t64 libevent-core-2.1-7t64 libevent-extra-2.1-7t64 libevent-openssl-2.1-7t64 libhiredis1.1.0 libjansson4 libluajit-5.1-2 liblzf1 libsasl2-2 libsasl2-modules libssl3t64 liburcu8t64 liburing2 libxxhash0 lua-cjson libzstd1 valkey-tools && apt-get clean && rm -rf /var/lib/apt/lists/*
COPY --from=build /out/usr/bin /usr/bin
COPY contrib/container /usr/local/bin
COPY LICENSE /usr/share/doc/ringcache/copyright
RUN cd /usr/local/bin && chmod 755 docker-entrypoint.sh && for name in redis valkey; do ln -s /usr/bin/ringcached $name-server && ln -s /usr/bin/valkey-cli $name-cli; done
RUN cd /usr/bin && for tool in benchmark check-aof check-rdb cli; do ln -s valkey-$tool redis-$tool; done
ENV RINGCACHE_IMAGE_DATA=/data
STOPSIGNAL SIGTERM
ENTRYPOINT ["docker-entrypoint.sh"]

FROM programs AS redis
ENV RINGCACHE_IMAGE_PROGRAM=redis-server
VOLUME /data
WORKDIR /data
EXPOSE 6379

FROM programs
USER 11211:11211
EXPOSE 11211 21211 6379 6380 16379 26379
