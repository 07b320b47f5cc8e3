# One image for both programs: `etcd-ts server …` and `etcd-ts operator …`. It also accepts commands
# written for etcd's own image: `etcd …`, `/usr/local/bin/etcd …`, flags alone, `etcdctl …`,
# `etcdutl …`.
#
#   docker build .                      builds everything in containers
#   docker build --build-arg BASE=… .   on a base of yours: Node.js 26 with npm, glibc, a POSIX shell
#   tools/image.sh                      the same image as the first, without any image registry
#
# BUILDER runs the two recipes and is no part of the result. APP is the stage that the program comes
# from: `prebuilt` takes what tools/image.sh laid out in .cache/image.
ARG BASE
ARG BUILDER=${BASE:-docker.io/library/node:26.10.0-bookworm-slim}
ARG APP

# Both recipes run on the builder's own platform and fetch the target's binaries. TARGETARCH must
# have no default, which would override the builder's value.
FROM --platform=$BUILDPLATFORM ${BUILDER} AS gather
ARG TARGETARCH
WORKDIR /build
COPY package.json ./
COPY tools/image-base.sh tools/
RUN tools/image-base.sh "$TARGETARCH" /base

FROM scratch AS base
COPY --from=gather /base /

FROM --platform=$BUILDPLATFORM ${BUILDER} AS build
ARG TARGETARCH
WORKDIR /build
COPY LICENSE package.json package-lock.json ./
RUN npm ci --ignore-scripts
# esbuild reads tsconfig.json, and bundles differently without it.
COPY tsconfig.json ./
COPY tools/bill-of-materials.ts tools/bundle.ts tools/image-app.sh tools/
COPY bin bin
COPY src src
RUN tools/image-app.sh "$TARGETARCH" /image

FROM scratch AS prebuilt
COPY .cache/image /image

# The default stands here, because buildah 1.28 skips a stage that only an ARG's default names.
FROM ${APP:-build} AS app

FROM ${BASE:-base}
COPY --from=app /image/app /app
COPY --from=app /image/links /usr/local/bin
# The usual data directories of etcd's and Bitnami's images. A named volume inherits their owner.
COPY --from=app --chown=65532:65532 /image/data /var/lib/etcd
COPY --from=app --chown=65532:65532 /image/data /etcd-data
COPY --from=app --chown=65532:65532 /image/data /bitnami/etcd
ENV NODE_ENV=production NODE_COMPILE_CACHE_PORTABLE=1 PATH=/app/bin:/usr/local/bin:/usr/bin:/bin
# Numeric, so that Kubernetes can verify runAsNonRoot without a user database.
USER 65532:65532
WORKDIR /var/lib/etcd
EXPOSE 2379 2380 2381
ENTRYPOINT ["/app/bin/etcd-ts"]
CMD ["server"]
