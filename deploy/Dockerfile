# docker build -f deploy/Dockerfile -t muster .
#
# Docker needs its plugin buildx for this. `cargo xtask dist` builds the image, too.
FROM rust:1.100-slim-bookworm AS build
# The image already has a C compiler. Python runs notices.py.
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends python3 && rm -rf /var/lib/apt/lists/*
# The build of `cargo install`. `--build-arg BUILD_PROFILE=dist` adds profile-guided optimisation, which takes several times as long.
ARG BUILD_PROFILE=release
RUN [ "$BUILD_PROFILE" = release ] || rustup component add llvm-tools
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/src/target,sharing=locked \
    deploy/build.sh /out && deploy/notices.py /out

# `docker build --target debug --output .` writes the symbols of the program.
FROM scratch AS debug
COPY --from=build /out/muster.debug /

# The same release of Debian as above, because the program needs its glibc.
FROM debian:bookworm-slim
# The health checks below and in compose.yaml use curl. The certificates are for external issuers of tokens.
RUN apt-get update -qq \
    && apt-get install -y -qq --no-install-recommends ca-certificates curl \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 8848 muster \
    && useradd --uid 8848 --gid 8848 --home-dir /var/lib/muster --no-create-home --shell /usr/sbin/nologin muster \
    && install --directory --owner muster --group muster --mode 700 /var/lib/muster
COPY LICENSE /usr/share/doc/muster/copyright
COPY --from=build /out/THIRD-PARTY-NOTICES.txt /usr/share/doc/muster/
COPY --from=build /out/muster /usr/local/bin/muster
# Kubernetes can only check that this is not root if it is a number.
USER 8848:8848
VOLUME /var/lib/muster
# HTTP, gRPC, calls between nodes, UDP push
EXPOSE 8848/tcp 9848/tcp 9849/tcp 8848/udp
ENV MUSTER_DATA_DIR=/var/lib/muster MUSTER_LISTEN=0.0.0.0:8848
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s \
    CMD curl -fsS http://127.0.0.1:8848/health/live > /dev/null || exit 1
# On SIGTERM the node hands over its clients and stops. Docker kills it after 10 s, so use `docker run --stop-timeout 60`.
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/local/bin/muster"]
CMD ["server"]
ARG VERSION
LABEL org.opencontainers.image.title=muster \
      org.opencontainers.image.description="Service registry for clients of Nacos and Eureka" \
      org.opencontainers.image.licenses=Apache-2.0 \
      org.opencontainers.image.version=$VERSION
