# One image for both programs: `etcd-ts server …` and `etcd-ts operator …`. It also accepts commands
# written for etcd's own image: `etcd …`, `/usr/local/bin/etcd …`, flags alone, `etcdctl …`.
#
#   docker build .                                   builds here, on a Node.js 26 image
#   tools/image.sh                                   without any image registry (base from npm's node)
#
# BASE must provide Node.js 26 on glibc and a POSIX shell. APP is the stage the program comes from:
# `build` makes it in a container, `prebuilt` takes what tools/image.sh laid out in .cache/image.
ARG BASE=docker.io/library/node:26-bookworm-slim
ARG APP=build

# Runs on the builder's own platform; npm picks the native packages of the target's.
FROM --platform=$BUILDPLATFORM ${BASE} AS build
ARG TARGETARCH=amd64
WORKDIR /build
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts
COPY tools/bundle.ts tools/image-app.sh tools/
COPY bin bin
COPY src src
RUN tools/image-app.sh "$TARGETARCH" /image

FROM ${BASE} AS prebuilt
COPY .cache/image /image

FROM ${APP} AS app

FROM ${BASE}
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
