//! The macro that defines metrics.

/// Defines a static metric, which `prometheus` registers when it is used first.
///
/// ```text
/// metric!(pub(crate) SERVICES: IntGauge = register_int_gauge!(
///     "muster_naming_services",
///     "Services on this node"
/// ));
/// ```
#[macro_export]
macro_rules! metric {
    ($visibility:vis $name:ident: $kind:ty = $register:ident!($($argument:expr),+)) => {
        $visibility static $name: ::std::sync::LazyLock<$kind> =
            ::std::sync::LazyLock::new(|| $register!($($argument),+).expect("metric names are distinct"));
    };
}
