# Builds the image with a container engine. The project's tests build the same image with
# `go run ./images/build` (no engine needed), so they do not exercise this file.
#
#   docker build -f images/Dockerfile -t holdfast:dev .
# The Debian release selects the Ceph version: bookworm has 16, trixie 18, forky 20.
ARG DEBIAN=forky
FROM debian:${DEBIAN} AS base
ARG DEBIAN
COPY images/packages.txt images/unused.txt /tmp/
RUN apt-get update \
 && sed -e 's/#.*//' -e "s/ \[$(dpkg --print-architecture)\]//" -e "s/ \[${DEBIAN}\]//" -e '/\[/d' /tmp/packages.txt \
  | xargs apt-get install -y --no-install-recommends \
 && mkdir /usr/share/holdfast \
 && dpkg-query --show --showformat '${Package} ${Version}\n' | LC_ALL=C sort > /usr/share/holdfast/packages.txt \
 && cd / && rm -rf $(sed 's/#.*//' /tmp/unused.txt) /var/lib/apt/lists/* /tmp/packages.txt /tmp/unused.txt

FROM golang:1.27-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends librados-dev librbd-dev libcephfs-dev
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -o /out/holdfast ./cmd/holdfast \
 && CGO_ENABLED=1 go build -trimpath -tags pacific,ceph_preview -o /out/holdfastd ./cmd/holdfastd \
 && CGO_ENABLED=1 go build -trimpath -tags pacific,ceph_preview -o /out/holdfast-operator ./cmd/holdfast-operator

FROM base
COPY --from=build /out/holdfast /out/holdfastd /out/holdfast-operator /usr/local/bin/
RUN ln -s holdfast /usr/local/bin/kubectl-holdfast
ENTRYPOINT ["/usr/local/bin/holdfastd"]
