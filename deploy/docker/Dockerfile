# From the root of the repository: docker build -f deploy/docker/Dockerfile -t moldau .
FROM --platform=$BUILDPLATFORM golang:1.26-alpine AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETOS TARGETARCH VERSION
ENV GOOS=$TARGETOS GOARCH=$TARGETARCH
RUN . tools/goflags.sh && \
    go build -ldflags "-s -w -X main.version=$VERSION" -o /out/moldau ./cmd/moldau && \
    tools/release/notices.sh >/out/THIRD_PARTY_NOTICES.txt

# Alpine provides sh and nc, which health checks and the Helm chart use. The user id and the volume
# are those of the apache/kafka image.
FROM alpine:3.22
COPY --from=build /out/moldau /usr/local/bin/moldau
COPY --from=build /out/THIRD_PARTY_NOTICES.txt /usr/share/doc/moldau/THIRD_PARTY_NOTICES.txt
COPY deploy/docker/kafka-probe.sh /usr/local/libexec/kafka-probe.sh
RUN echo appuser:x:1000:1000::/tmp:/bin/sh >>/etc/passwd && \
    mkdir -p /var/lib/kafka/data /mnt/shared/config /opt/kafka/bin && \
    chown -R 1000:0 /var/lib/kafka && \
    chmod -R g+w /var/lib/kafka && \
    for tool in kafka-broker-api-versions kafka-cluster kafka-topics; do \
      ln -s /usr/local/libexec/kafka-probe.sh /opt/kafka/bin/$tool.sh; \
    done
USER 1000:1000
VOLUME /var/lib/kafka/data
EXPOSE 9092
CMD ["moldau", "server", "--kafka-env"]
