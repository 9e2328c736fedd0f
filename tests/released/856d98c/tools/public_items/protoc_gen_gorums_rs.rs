//! Uses all public items of a release by their names and types. `public-items` wrote it.

mod item_1 { use ::protoc_gen_gorums_rs::GORUMS_PROTO as _it;
}
mod item_2 { use ::protoc_gen_gorums_rs::GeneratedFile as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + PartialEq + std::cmp::Eq + std::cmp::PartialOrd + std::cmp::Ord>() {}
    fn all0<>() { is0::<::protoc_gen_gorums_rs::GeneratedFile>() }
    fn name<>(it: ::protoc_gen_gorums_rs::GeneratedFile) -> std::string::String { it.name }
    fn content<>(it: ::protoc_gen_gorums_rs::GeneratedFile) -> std::string::String { it.content }
    fn insertion_point<>(it: ::protoc_gen_gorums_rs::GeneratedFile) -> std::option::Option<std::string::String> { it.insertion_point }
}
mod item_3 { use ::protoc_gen_gorums_rs::ParameterError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + std::error::Error + std::fmt::Display + PartialEq + std::cmp::Eq>() {}
    fn all0<>() { is0::<::protoc_gen_gorums_rs::ParameterError>() }
    fn variants<>(it: ::protoc_gen_gorums_rs::ParameterError) { match it { ::protoc_gen_gorums_rs::ParameterError::Unknown { .. } => {}, ::protoc_gen_gorums_rs::ParameterError::Value { .. } => {}, ::protoc_gen_gorums_rs::ParameterError::Combination { .. } => {}, _ => {} } }
}
mod item_4 { use ::protoc_gen_gorums_rs::ParameterErrors as _it;
    const _: () = {
    struct Of<>(::protoc_gen_gorums_rs::ParameterErrors, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn iter<>(& self) -> std::slice::Iter<'_, ::protoc_gen_gorums_rs::ParameterError> { <::protoc_gen_gorums_rs::ParameterErrors>::iter(&self.0) }
    }
    };
    fn is0<X: IntoIterator>() {}
    fn all0<'a>() { is0::<&'a ::protoc_gen_gorums_rs::ParameterErrors>() }
    fn is1<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + std::default::Default + PartialEq + std::cmp::Eq + std::fmt::Display + std::error::Error>() {}
    fn all1<>() { is1::<::protoc_gen_gorums_rs::ParameterErrors>() }
}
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
mod item_6 { use ::protoc_gen_gorums_rs::Problem as _it;
    const _: () = {
    struct Of<>(::protoc_gen_gorums_rs::Problem, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn file<>(& self) -> std::option::Option<& str> { <::protoc_gen_gorums_rs::Problem>::file(&self.0) }
        fn line<>(& self) -> std::option::Option<u32> { <::protoc_gen_gorums_rs::Problem>::line(&self.0) }
        fn subject<>(& self) -> std::option::Option<& str> { <::protoc_gen_gorums_rs::Problem>::subject(&self.0) }
        fn text<>(& self) -> & str { <::protoc_gen_gorums_rs::Problem>::text(&self.0) }
    }
    };
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + PartialEq + std::cmp::Eq + std::fmt::Display>() {}
    fn all0<>() { is0::<::protoc_gen_gorums_rs::Problem>() }
    fn is1<X: std::convert::From<::protoc_gen_gorums_rs::Problem> + Extend<::protoc_gen_gorums_rs::Problem> + FromIterator<::protoc_gen_gorums_rs::Problem>>() {}
    fn all1<>() { is1::<::protoc_gen_gorums_rs::Problems>() }
}
mod item_7 { use ::protoc_gen_gorums_rs::Problems as _it;
    const _: () = {
    struct Of<>(::protoc_gen_gorums_rs::Problems, std::marker::PhantomData<()>);
    impl<> Of<> {
        fn iter<>(& self) -> std::slice::Iter<'_, ::protoc_gen_gorums_rs::Problem> { <::protoc_gen_gorums_rs::Problems>::iter(&self.0) }
    }
    };
    fn is0<X: IntoIterator>() {}
    fn all0<'a>() { is0::<&'a ::protoc_gen_gorums_rs::Problems>() }
    fn is1<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + std::default::Default + PartialEq + std::cmp::Eq + std::convert::From<::protoc_gen_gorums_rs::Problem> + Extend<::protoc_gen_gorums_rs::Problem> + FromIterator<::protoc_gen_gorums_rs::Problem> + IntoIterator + std::fmt::Display + std::error::Error>() {}
    fn all1<>() { is1::<::protoc_gen_gorums_rs::Problems>() }
}
mod item_8 { use ::protoc_gen_gorums_rs::RequestError as _it;
    fn is0<X: std::marker::Send + std::marker::Sync + std::marker::Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::clone::Clone + std::fmt::Debug + std::error::Error + std::fmt::Display + std::convert::From<::prost::DecodeError> + PartialEq>() {}
    fn all0<>() { is0::<::protoc_gen_gorums_rs::RequestError>() }
    fn variants<>(it: ::protoc_gen_gorums_rs::RequestError) { match it { ::protoc_gen_gorums_rs::RequestError::Malformed { .. } => {}, ::protoc_gen_gorums_rs::RequestError::Empty { .. } => {}, _ => {} } }
}
mod item_9 { use ::protoc_gen_gorums_rs::generate as _it;
    fn generate<B: std::convert::AsRef<[u8]>>(a0: & [B], a1: & [std::string::String], a2: & ::protoc_gen_gorums_rs::Parameters) -> std::result::Result<std::vec::Vec<::protoc_gen_gorums_rs::GeneratedFile>, ::protoc_gen_gorums_rs::Problems> { ::protoc_gen_gorums_rs::generate::<B>(a0, a1, a2) }
}
mod item_10 { use ::protoc_gen_gorums_rs::generate_with_warnings as _it;
    fn generate_with_warnings<B: std::convert::AsRef<[u8]>>(a0: & [B], a1: & [std::string::String], a2: & ::protoc_gen_gorums_rs::Parameters, a3: impl FnMut(::protoc_gen_gorums_rs::Problem)) -> std::result::Result<std::vec::Vec<::protoc_gen_gorums_rs::GeneratedFile>, ::protoc_gen_gorums_rs::Problems> { ::protoc_gen_gorums_rs::generate_with_warnings::<B>(a0, a1, a2, a3) }
}
mod item_11 { use ::protoc_gen_gorums_rs::respond as _it;
    fn respond<>(a0: & [u8]) -> std::result::Result<std::vec::Vec<u8>, ::protoc_gen_gorums_rs::RequestError> { ::protoc_gen_gorums_rs::respond(a0) }
}
mod item_12 { use ::protoc_gen_gorums_rs::split_descriptor_set as _it;
    fn split_descriptor_set<>(a0: & [u8]) -> std::result::Result<std::vec::Vec<std::vec::Vec<u8>>, ::prost::DecodeError> { ::protoc_gen_gorums_rs::split_descriptor_set(a0) }
}
