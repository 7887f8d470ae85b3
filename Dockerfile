# The image of a Flotilla node: flotillad and the CLI, flotilla.
#
# By default it compiles the source tree. With --build-arg PREBUILT=<path> it takes the programs
# that were installed into that directory of the build context (bin/flotillad, bin/flotilla) on a
# machine with the same Debian release; scripts/image does that. Nothing here needs BuildKit.

FROM debian:bookworm-slim AS build
ARG PREBUILT=.
COPY ${PREBUILT} /source
WORKDIR /source
RUN set -e; \
    if [ ! -x bin/flotillad ]; then \
      scripts/build --minimal release flotillad flotilla; \
      cmake --install build/release --component programs --strip --prefix /source; \
    fi; \
    mkdir -p /image/bin /image/data; \
    cp bin/flotillad bin/flotilla /image/bin/

FROM debian:bookworm-slim
# The base image can lack security updates.
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get upgrade -y \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      libabsl20220623 \
      libargon2-1 \
      libcsv3 \
      libgrpc++1.51 \
      libisal2 \
      libprotobuf32 \
      libsnappy1v5 \
      libtcmalloc-minimal4 \
      libyaml-cpp0.7 \
      lua-bitop \
      openssl \
    && rm -rf /var/lib/apt/lists/* /var/cache/apt/* /var/log/apt /var/log/dpkg.log \
    && useradd --system --uid 6170 --home-dir /var/lib/flotilla --no-create-home flotilla
COPY --from=build /image/bin/ /usr/local/bin/
COPY packaging/leveldb.copyright /usr/share/doc/flotilla/copyright.leveldb
COPY packaging/lua.copyright /usr/share/doc/flotilla/copyright.lua
COPY packaging/cjson.copyright /usr/share/doc/flotilla/copyright.cjson
# A new volume takes its owner from the directory that it covers.
COPY --from=build --chown=flotilla:flotilla /image/data /var/lib/flotilla
COPY --from=build --chown=flotilla:flotilla /image/data /etc/flotilla/certs

USER flotilla
EXPOSE 6170 6171 6172 6173 6174
STOPSIGNAL SIGTERM
ENTRYPOINT ["flotillad"]
CMD ["--help"]
