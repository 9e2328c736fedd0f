FROM rust:1-trixie AS build
WORKDIR /service
COPY . .
# Cargo.toml points at your clone of gorums-rs, which is outside the service's directory.
RUN --mount=from=gorums,target=/gorums \
    sed -i -E 's|path = "[^"]*/(gorums-[a-z]+)"|path = "/gorums/\1"|' Cargo.toml && \
    cargo build --release --all-features

FROM debian:trixie-slim
COPY --from=build /service/target/release/starter /usr/local/bin/
USER 65532:65532
# This form runs no shell, which would not pass SIGTERM on.
ENTRYPOINT ["starter"]
