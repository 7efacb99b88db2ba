# `make dist` builds this file too, and replaces the build stage with its own binary.
FROM --platform=$BUILDPLATFORM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH
RUN CGO_ENABLED=0 GOARCH=$TARGETARCH go build -trimpath -ldflags='-s -w' -o /statuswire ./cmd/statuswire \
 && deploy/image/stage.sh /statuswire /etc/ssl/certs/ca-certificates.crt /out

FROM scratch
COPY --from=build /out/root/ /
COPY --from=build --chown=65532:65532 /out/state/ /var/lib/
LABEL org.opencontainers.image.title=Statuswire \
      org.opencontainers.image.source=https://github.com/statuswire/statuswire \
      org.opencontainers.image.licenses=Apache-2.0
ENV PATH=/usr/bin STATUSWIRE_DATA=/var/lib/statuswire STATUSWIRE_HTTP=0.0.0.0:8080
# statuswire.conf and nats.conf are read from here if they are mounted.
WORKDIR /etc/statuswire
USER 65532:65532
VOLUME /var/lib/statuswire
EXPOSE 8080
ENTRYPOINT ["/usr/bin/statuswire"]
CMD ["serve"]
