//! Uses all public items of a release by their names and types. `public-items` wrote it.

mod item_1 { use ::gorums_build::Builder as _it;
    const _: () = {
    struct Of<>(::gorums_build::Builder, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn parameters<>(self, a1: ::gorums_build::Parameters) -> ::gorums_build::Builder { <::gorums_build::Builder>::parameters(self.0, a1) }
        fn out_dir<>(self, a1: impl std::convert::Into<std::path::PathBuf>) -> ::gorums_build::Builder { <::gorums_build::Builder>::out_dir(self.0, a1) }
        fn descriptor_set<>(self, a1: impl std::convert::Into<std::path::PathBuf>) -> ::gorums_build::Builder { <::gorums_build::Builder>::descriptor_set(self.0, a1) }
        fn descriptor_set_out<>(self, a1: impl std::convert::Into<std::path::PathBuf>) -> ::gorums_build::Builder { <::gorums_build::Builder>::descriptor_set_out(self.0, a1) }
        fn compiler<>(self, a1: ::gorums_build::Compiler) -> ::gorums_build::Builder { <::gorums_build::Builder>::compiler(self.0, a1) }
        fn emit_rerun_if_changed<>(self, a1: bool) -> ::gorums_build::Builder { <::gorums_build::Builder>::emit_rerun_if_changed(self.0, a1) }
        fn compile_protos<>(& self, a1: & [impl std::convert::AsRef<std::path::Path>], a2: & [impl std::convert::AsRef<std::path::Path>]) -> std::result::Result<(), ::gorums_build::Error> { <::gorums_build::Builder>::compile_protos(&self.0, a1, a2) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + std::default::Default>() {}
    fn all0<>() { is0::<::gorums_build::Builder>() }
}
mod item_2 { use ::gorums_build::Compiler as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + PartialEq + std::cmp::Eq>() {}
    fn all0<>() { is0::<::gorums_build::Compiler>() }
    fn variants<>(it: ::gorums_build::Compiler) { match it { ::gorums_build::Compiler::Protoc { .. } => {}, ::gorums_build::Compiler::Protox { .. } => {}, _ => {} } }
}
mod item_3 { use ::gorums_build::Error as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::error::Error + std::fmt::Display + std::fmt::Debug>() {}
    fn all0<>() { is0::<::gorums_build::Error>() }
    fn variants<>(it: ::gorums_build::Error) { match it { ::gorums_build::Error::NoOutDir { .. } => {}, ::gorums_build::Error::CrateInOutDir { .. } => {}, ::gorums_build::Error::Insertion { .. } => {}, ::gorums_build::Error::Io { .. } => {}, ::gorums_build::Error::Protoc { .. } => {}, ::gorums_build::Error::Compile { .. } => {}, ::gorums_build::Error::EditionNeedsProtoc { .. } => {}, ::gorums_build::Error::NoCompiler { .. } => {}, ::gorums_build::Error::DescriptorSet { .. } => {}, ::gorums_build::Error::Overwrite { .. } => {}, ::gorums_build::Error::Problems { .. } => {}, _ => {} } }
}
mod item_4 { use ::gorums_build::ParameterErrors as _it;
}
mod item_5 { use ::gorums_build::Parameters as _it;
}
mod item_6 { use ::gorums_build::compile_protos as _it;
    fn compile_protos<>(a0: impl std::convert::AsRef<std::path::Path>) -> std::result::Result<(), ::gorums_build::Error> { ::gorums_build::compile_protos(a0) }
}
mod item_7 { use ::gorums_build::configure as _it;
    fn configure<>() -> ::gorums_build::Builder { ::gorums_build::configure() }
}
