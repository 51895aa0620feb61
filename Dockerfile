# The numax image: one static program that runs as user 65532. See docs/guides/production.md.

FROM rust:1.95-trixie AS build
RUN apt-get update && apt-get install --yes --no-install-recommends npm
WORKDIR /src
COPY . .
# The build context has no .git, so `numax --version` takes its commit and date from these arguments.
ARG NUMAX_COMMIT
ARG NUMAX_COMMIT_DATE
RUN cargo xtask binary

# `--build-context binary=DIR` replaces this stage with DIR/numax, so that nothing is compiled.
FROM scratch AS binary
COPY --from=build /src/target/binaries/*/numax /

FROM gcr.io/distroless/static-debian13:nonroot AS base

FROM base
COPY --from=binary --chmod=755 /numax /usr/local/bin/numax
# The base has no mkdir. Its empty home folder becomes /data, whose owner a new volume inherits.
COPY --from=base --chown=65532:65532 /home/nonroot /data
USER 65532:65532
WORKDIR /data
# numax.toml overrides these two, unlike NX_DATASTORE_PATH and NX_HTTP.
ENV NX_DEFAULT_DATASTORE_PATH=/data/store
ENV NX_DEFAULT_HTTP=0.0.0.0:8080
ENV XDG_CACHE_HOME=/data/cache
VOLUME /data
EXPOSE 8080 9000/tcp 9000/udp
ENTRYPOINT ["/usr/local/bin/numax"]
CMD ["serve"]
