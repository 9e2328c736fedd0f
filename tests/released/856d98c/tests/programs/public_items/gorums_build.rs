//! The output of `public-items`, without the items that earlier folders cover.

mod item_3 { use ::gorums_build::Error as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::error::Error + std::fmt::Display + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_build::Error>() }
    fn variants<>(it: ::gorums_build::Error) { match it { ::gorums_build::Error::NoOutDir { .. } => {}, ::gorums_build::Error::CrateInOutDir { .. } => {}, ::gorums_build::Error::Insertion { .. } => {}, ::gorums_build::Error::Io { .. } => {}, ::gorums_build::Error::Protoc { .. } => {}, ::gorums_build::Error::Compile { .. } => {}, ::gorums_build::Error::EditionNeedsProtoc { .. } => {}, ::gorums_build::Error::NoCompiler { .. } => {}, ::gorums_build::Error::DescriptorSet { .. } => {}, ::gorums_build::Error::Overwrite { .. } => {}, ::gorums_build::Error::Problems { .. } => {}, _ => {} } }
}
