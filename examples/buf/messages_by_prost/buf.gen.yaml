# Messages by protoc-gen-prost, all else by protoc-gen-rust-gorums.
version: v2
inputs:
  - directory: proto
plugins:
  - local: protoc-gen-prost
    out: gen
    opt:
      - btree_map=.
  - local: protoc-gen-rust-gorums
    out: gen
    opt:
      - messages=false
      - flat_output_dir=false
      - insert_include
  - local: protoc-gen-prost-crate
    out: gen
    strategy: all
    opt:
      - no_features
