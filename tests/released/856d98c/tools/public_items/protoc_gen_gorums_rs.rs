//! The output of `public-items`, without the items that earlier folders cover.

mod item_5 { use ::protoc_gen_gorums_rs::Parameters as _it;
    const _: () = {
    struct Of<>(::protoc_gen_gorums_rs::Parameters, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn parse<>(a0: & str) -> std::result::Result<::protoc_gen_gorums_rs::Parameters, ::protoc_gen_gorums_rs::ParameterErrors> { <::protoc_gen_gorums_rs::Parameters>::parse(a0) }
        fn help<>() -> std::string::String { <::protoc_gen_gorums_rs::Parameters>::help() }
    }
    };
    const _: () = {
    struct Of<>(::protoc_gen_gorums_rs::Parameters, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn messages<>(self, a1: bool) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::messages(self.0, a1) }
        fn client<>(self, a1: bool) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::client(self.0, a1) }
        fn extern_client<>(self, a1: bool) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::extern_client(self.0, a1) }
        fn server<>(self, a1: bool) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::server(self.0, a1) }
        fn replica<>(self, a1: bool) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::replica(self.0, a1) }
        fn calls_trait<>(self, a1: bool) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::calls_trait(self.0, a1) }
        fn btree_map<>(self, a1: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::btree_map(self.0, a1) }
        fn bytes<>(self, a1: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::bytes(self.0, a1) }
        fn boxed<>(self, a1: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::boxed(self.0, a1) }
        fn skip_debug<>(self, a1: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::skip_debug(self.0, a1) }
        fn disable_comments<>(self, a1: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::disable_comments(self.0, a1) }
        fn extern_path<>(self, a1: impl std::convert::Into<std::string::String>, a2: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::extern_path(self.0, a1, a2) }
        fn extern_traits<>(self, a1: impl std::convert::Into<std::string::String>, a2: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::extern_traits(self.0, a1, a2) }
        fn type_attribute<>(self, a1: impl std::convert::Into<std::string::String>, a2: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::type_attribute(self.0, a1, a2) }
        fn message_attribute<>(self, a1: impl std::convert::Into<std::string::String>, a2: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::message_attribute(self.0, a1, a2) }
        fn enum_attribute<>(self, a1: impl std::convert::Into<std::string::String>, a2: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::enum_attribute(self.0, a1, a2) }
        fn field_attribute<>(self, a1: impl std::convert::Into<std::string::String>, a2: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::field_attribute(self.0, a1, a2) }
        fn client_attribute<>(self, a1: impl std::convert::Into<std::string::String>, a2: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::client_attribute(self.0, a1, a2) }
        fn client_mod_attribute<>(self, a1: impl std::convert::Into<std::string::String>, a2: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::client_mod_attribute(self.0, a1, a2) }
        fn server_attribute<>(self, a1: impl std::convert::Into<std::string::String>, a2: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::server_attribute(self.0, a1, a2) }
        fn server_mod_attribute<>(self, a1: impl std::convert::Into<std::string::String>, a2: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::server_mod_attribute(self.0, a1, a2) }
        fn default_package_filename<>(self, a1: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::default_package_filename(self.0, a1) }
        fn include_file<>(self, a1: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::include_file(self.0, a1) }
        fn prost_path<>(self, a1: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::prost_path(self.0, a1) }
        fn flat_output_dir<>(self, a1: bool) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::flat_output_dir(self.0, a1) }
        fn insert_include<>(self, a1: bool) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::insert_include(self.0, a1) }
        fn gen_crate<>(self, a1: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::gen_crate(self.0, a1) }
        fn crate_template<>(self, a1: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::crate_template(self.0, a1) }
        fn compile_well_known_types<>(self, a1: bool) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::compile_well_known_types(self.0, a1) }
        fn retain_enum_prefix<>(self, a1: bool) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::retain_enum_prefix(self.0, a1) }
        fn enable_type_names<>(self, a1: bool) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::enable_type_names(self.0, a1) }
        fn type_name_domain<>(self, a1: impl std::convert::Into<std::string::String>, a2: impl std::convert::Into<std::string::String>) -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::type_name_domain(self.0, a1, a2) }
    }
    };
    const _: () = {
    struct Of<>(::protoc_gen_gorums_rs::Parameters, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn new<>() -> ::protoc_gen_gorums_rs::Parameters { <::protoc_gen_gorums_rs::Parameters>::new() }
        fn crate_name<>(& self) -> std::option::Option<& str> { <::protoc_gen_gorums_rs::Parameters>::crate_name(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + PartialEq + std::cmp::Eq + std::default::Default>() {}
    fn all0<>() { is0::<::protoc_gen_gorums_rs::Parameters>() }
}
mod item_10 { use ::protoc_gen_gorums_rs::generate_with_warnings as _it;
    fn generate_with_warnings<B: std::convert::AsRef<[u8]>>(a0: & [B], a1: & [std::string::String], a2: & ::protoc_gen_gorums_rs::Parameters, a3: impl FnMut(::protoc_gen_gorums_rs::Problem)) -> std::result::Result<std::vec::Vec<::protoc_gen_gorums_rs::GeneratedFile>, ::protoc_gen_gorums_rs::Problems> { ::protoc_gen_gorums_rs::generate_with_warnings::<B>(a0, a1, a2, a3) }
}
