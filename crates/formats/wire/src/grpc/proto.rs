// Generated from proto/client/nacos_grpc_service.proto by `cargo xtask proto`. Hash: bcd45d1fbf81860b

#![allow(dead_code, unreachable_pub, clippy::all, reason = "generated code")]

#[derive(Clone, PartialEq, ::prost::Message)]
pub struct Metadata {
    #[prost(string, tag = "3")]
    pub r#type: ::prost::alloc::string::String,
    #[prost(string, tag = "8")]
    pub client_ip: ::prost::alloc::string::String,
    /// Of the request: application, access token, signature. They travel here and not as HTTP headers.
    #[prost(map = "string, string", tag = "7")]
    pub headers: ::std::collections::HashMap<::prost::alloc::string::String, ::prost::alloc::string::String>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct Payload {
    #[prost(message, optional, tag = "2")]
    pub metadata: ::core::option::Option<Metadata>,
    #[prost(message, optional, tag = "3")]
    pub body: ::core::option::Option<crate::grpc::Any>,
}
