# Builds the image from the source. "make image" compiles on the host instead, and uses packaging/prebuilt.Dockerfile.
ARG GO_IMAGE=golang:1.27

FROM ${GO_IMAGE} AS build
WORKDIR /src
COPY . .
RUN mkdir -p /out/data && CGO_ENABLED=0 go build -trimpath -gcflags=all=-dwarf=false -ldflags "-s -w" -o /out/leasehold ./cmd/leasehold

# A static binary, which contains the certificates of public CAs, and empty directories for the data, audit files and snapshots.
FROM scratch
COPY --from=build --chown=65532:65532 /out/data /var/lib/leasehold
COPY --from=build --chown=65532:65532 /out/data /var/log/leasehold
COPY --from=build --chown=65532:65532 /out/data /var/backups/leasehold
COPY --from=build /out/leasehold /leasehold
USER 65532:65532
ENV VAULT_ADDR=http://127.0.0.1:8200
EXPOSE 8200 8201 8301
VOLUME /var/lib/leasehold
HEALTHCHECK --interval=5s --timeout=3s --start-period=15s --retries=6 CMD ["/leasehold", "status"]
ENTRYPOINT ["/leasehold"]
CMD ["server"]
