# Targets: podlease-sidecar, podlease-controller, podlease. For example:
#
#   docker build --target podlease-sidecar -t podlease-sidecar:dev .
#   docker buildx build --platform linux/amd64,linux/arm64 --target podlease-controller …
#
# Each image contains static programs and the certificate authorities: no shell, no package
# manager. The same source, Go version, VERSION and COMMIT produce the same program. To
# get the same image too, set SOURCE_DATE_EPOCH and buildx's rewrite-timestamp=true.

# The compiler always runs on the build machine's own platform. Docker's old builder does
# not set BUILDPLATFORM. Dependabot finds the image only on the line of FROM.
FROM --platform=${BUILDPLATFORM:-linux} golang:1.26.8@sha256:6c2a5538f964f1c82f97ad14988bf05de100d922d159d0e398b54c7b0ca0c6c9 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY cmd cmd
COPY internal internal
COPY pkg pkg
ARG VERSION=dev
# The build has no Git history, so pass --build-arg COMMIT=$(git rev-parse HEAD).
ARG COMMIT
# BuildKit sets TARGETARCH to the architecture of the image. Without it, Go builds for the
# architecture of the build machine.
ARG TARGETARCH
ENV CGO_ENABLED=0 GOARCH=${TARGETARCH} GOFLAGS=-buildvcs=false \
  LDFLAGS="-s -w -X main.version=${VERSION} -X github.com/podlease/podlease/internal/base/build.commit=${COMMIT}"

FROM scratch AS base
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
# An exec hook can then call the program without its path.
ENV PATH=/
# The kubelet checks runAsNonRoot only against a number: the image has no password file.
USER 65532:65532

FROM build AS build-podlease-sidecar
RUN go build -trimpath -ldflags "$LDFLAGS" -o /out/ ./cmd/podlease-sidecar ./cmd/podlease-forwarder ./cmd/podlease-exec
FROM base AS podlease-sidecar
COPY --from=build-podlease-sidecar /out/podlease-sidecar /out/podlease-forwarder /out/podlease-exec /
ENTRYPOINT ["/podlease-sidecar"]

FROM build AS build-podlease-controller
RUN go build -trimpath -ldflags "$LDFLAGS" -o /out/ ./cmd/podlease-controller
FROM base AS podlease-controller
COPY --from=build-podlease-controller /out/podlease-controller /
ENTRYPOINT ["/podlease-controller"]

# An init container copies podlease-exec from this image into Pods, unless their sidecar does.
FROM build AS build-podlease
RUN go build -trimpath -ldflags "$LDFLAGS" -o /out/ ./cmd/podlease ./cmd/podlease-exec
FROM base AS podlease
COPY --from=build-podlease /out/podlease /out/podlease-exec /
ENTRYPOINT ["/podlease"]
