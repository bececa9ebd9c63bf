//! Generates the client for a trait.

use crate::method::{self, Argument, Fallback, Method, Place, Settings, all, at};
use crate::path::{self, Part};
use proc_macro2::{Span, TokenStream};
use quote::{format_ident, quote, quote_spanned};
use syn::ext::IdentExt;
use syn::parse::Parser;
use syn::spanned::Spanned;
use syn::{Error, Ident, ItemTrait, LitStr, ReturnType, TraitItem, parse_quote};

/// What the arguments of `#[service_client(…)]` say.
struct Service {
    name: LitStr,
    group: Option<LitStr>,
    path: Vec<Part>,
}

/// Returns the trait and its client. If there are errors, the trait follows without a client, so that the compiler does not
/// miss the trait too.
pub(crate) fn expand(arguments: TokenStream, item: TokenStream) -> TokenStream {
    let mut api: ItemTrait = match syn::parse2(item) {
        Ok(api) => api,
        Err(error) => return error.into_compile_error(),
    };
    let client = Service::read(arguments).and_then(|service| client(&service, &api));
    let client = client.unwrap_or_else(Error::into_compile_error);
    api.items.iter_mut().for_each(declare);
    quote!(#api #client)
}

impl Service {
    fn read(arguments: TokenStream) -> syn::Result<Self> {
        let (mut name, mut group, mut path) = (None, None, Vec::new());
        let parser = syn::meta::parser(|argument| {
            let key = argument.path.require_ident()?.to_string();
            match key.as_str() {
                "name" => name = Some(argument.value()?.parse::<LitStr>()?),
                "group" => group = Some(argument.value()?.parse::<LitStr>()?),
                "path" => path = path::read_prefix(&argument.value()?.parse::<LitStr>()?)?,
                _ => return Err(argument.error("expected `name`, `group` or `path`")),
            }
            Ok(())
        });
        parser.parse2(arguments)?;
        let message = "the name of the service is missing: write `#[service_client(name = \"…\")]`";
        let name = name.ok_or_else(|| Error::new(Span::call_site(), message))?;
        Ok(Self { name, group, path })
    }
}

/// Removes the attributes of this crate from an item of the trait, and makes its future `Send`. Clients work in
/// `tokio::spawn` only if the trait promises that.
fn declare(item: &mut TraitItem) {
    let TraitItem::Fn(item) = item else {
        return;
    };
    method::clean(item);
    if item.default.is_none() && item.sig.asyncness.take().is_some() {
        let output = match &item.sig.output {
            ReturnType::Default => quote!(()),
            ReturnType::Type(_, output) => quote!(#output),
        };
        item.sig.output = parse_quote!(-> impl ::core::future::Future<Output = #output> + ::core::marker::Send);
    }
}

fn client(service: &Service, api: &ItemTrait) -> syn::Result<TokenStream> {
    if !api.generics.params.is_empty() {
        return Err(Error::new_spanned(&api.generics, "a client has no type parameters"));
    }
    let methods = api.items.iter().map(|item| match item {
        TraitItem::Fn(item) => Method::read(item, &service.path),
        other => Err(Error::new_spanned(other, "a client has only methods")),
    });
    let methods = all(methods)?;
    let methods = methods.iter().map(|method| implement(method, &api.ident));
    let (visibility, name) = (&api.vis, &api.ident);
    let service = match &service.group {
        Some(group) => format!("{}@@{}", group.value(), service.name.value()),
        None => service.name.value(),
    };
    let client = format_ident!("{name}Client");
    let about = format!("Calls the service `{service}` over HTTP, as [`{name}`] says.");
    Ok(quote! {
        #[doc = #about]
        #[derive(::core::clone::Clone)]
        #visibility struct #client<S = ::muster_sdk::ServiceClient> {
            service: S,
        }

        #[allow(dead_code, reason = "few programs use all constructors")]
        impl #client {
            /// Creates a client that finds the instances of the service in the registry. Keep it, or its clones.
            #visibility fn new(naming: &::muster_sdk::Naming) -> Self {
                Self::with_service(naming.service(#service))
            }

            /// Creates a client that calls one address, such as `http://127.0.0.1:8080`. It needs no registry.
            ///
            /// # Errors
            /// The address is not of this form.
            #visibility fn with_url(url: &str) -> ::core::result::Result<Self, ::muster_sdk::calls::CallError> {
                ::muster_sdk::typed::fixed(#service, url).map(Self::with_service)
            }
        }

        #[allow(dead_code, reason = "few programs use all constructors")]
        impl<S: ::muster_sdk::typed::Transport> #client<S> {
            /// Creates a client that sends its requests through `service`, for example one with more layers.
            #visibility fn with_service(service: S) -> Self {
                Self { service }
            }
        }

        impl<S: ::muster_sdk::typed::Transport> #name for #client<S> {
            #(#methods)*
        }
    })
}

fn implement(method: &Method, api: &Ident) -> TokenStream {
    let Method {
        signature,
        conditions,
        verb,
        path,
        arguments,
        settings,
        answer,
    } = method;
    let path = path.iter().map(|part| match part {
        Part::Text(text) => quote!(.text(#text)),
        Part::Variable(variable, _) => {
            let argument = arguments.iter().find(|argument| argument.name.unraw() == variable);
            let value = argument.map(Argument::reference);
            quote!(.variable(#variable, #value))
        }
    });
    let places = arguments.iter().filter_map(Argument::in_place);
    let more = more(settings);
    // The macro's own name, which hides no argument.
    let request = Ident::new("request", Span::mixed_site());
    let built = quote! {
        ::muster_sdk::typed::Request::new(::muster_sdk::typed::Method::#verb) #(#path)* #(#places)* #more
    };
    // If the result cannot be read, this is where the error points.
    let place = at(answer.span());
    let call = match &settings.fallback {
        None => quote_spanned!(place=> #answer.call(&self.service, #request)),
        Some(fallback) => {
            let name = &signature.ident;
            let names = arguments.iter().map(|argument| &argument.name);
            let instead = match fallback {
                Fallback::Value(value) => quote_spanned!(at(value.span())=> #api::#name(&#value, #(#names),*)),
                Fallback::Function(function) => quote_spanned!(at(function.span())=> #function(#(#names),*)),
            };
            quote_spanned!(place=> #answer.call_or(&self.service, #request, async { #instead.await }))
        }
    };
    let body = quote_spanned!(place=> #call.await.map_err(::core::convert::From::from));
    quote! {
        #(#conditions)*
        #signature {
            let #request = #built;
            #body
        }
    }
}

/// The calls that put the settings of a method into its request.
fn more(settings: &Settings) -> TokenStream {
    let timeout = settings
        .timeout_ms
        .map(|milliseconds| quote!(.timeout_ms(#milliseconds)));
    let idempotent = settings.is_idempotent.then(|| quote!(.idempotent()));
    let cached = settings.is_cached.then(|| quote!(.cached()));
    quote!(#timeout #idempotent #cached)
}

impl Argument {
    /// A reference to the argument. Errors of its type point at the argument.
    fn reference(&self) -> TokenStream {
        let name = &self.name;
        quote_spanned!(at(name.span())=> &#name)
    }

    /// The call that puts the argument into the request, unless it is only part of the path.
    fn in_place(&self) -> Option<TokenStream> {
        let (name, value) = (&self.name, self.reference());
        Some(match self.place.as_ref()? {
            Place::Query(key) => quote!(.query(#key, #value)),
            Place::Header(key) => {
                let value = quote_spanned!(at(name.span())=> ::muster_sdk::typed::Header::new(#value).value());
                quote!(.header(#key, #value))
            }
            Place::Body(encode) => quote!(.#encode(#value)),
        })
    }
}
