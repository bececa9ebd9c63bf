//! Finds the version of the Nacos that has written the files, by the id that they give to the default namespace.

use muster_model::NacosVersion;
use muster_text::tables::{self, Dialect, Options, Rows, Table};

const CONFIGS: Table = Table {
    name: "config_info",
    columns: &[],
    required: &["tenant_id"],
};

/// The numbers of configurations under each id of the default namespace.
#[derive(Clone, Copy, Default)]
pub(super) struct DefaultConfigs {
    empty: usize,
    public: usize,
}

impl DefaultConfigs {
    /// Counts them in a file whose accounts are `accounts`. They are read apart, because a wrong configuration is no fault of this import.
    pub(super) fn count(bytes: &[u8], accounts: &Rows, options: Options) -> Self {
        if !accounts.other_tables.contains_key(CONFIGS.name) {
            return Self::default();
        }
        // The ids are the same in both dialects.
        let options = Options {
            dialect: options.dialect.or(Some(Dialect::MySql)),
            ..options
        };
        let Ok(configs) = tables::read_with(bytes, &[CONFIGS], options, None) else {
            return Self::default();
        };
        let count = |id| {
            configs
                .rows
                .iter()
                .filter(|row| row.text("tenant_id") == Ok(id))
                .count()
        };
        Self {
            empty: count(""),
            public: count("public"),
        }
    }
}

/// Configurations decide first: Nacos 3 copies each one with the empty id to `public`, but keeps its permissions as they are.
///
/// A resource that begins with `public:` proves nothing, because Nacos 2.2 needs it for gRPC clients.
pub(super) fn of<'a>(configs: &[DefaultConfigs], mut resources: impl Iterator<Item = &'a str>) -> NacosVersion {
    let empty: usize = configs.iter().map(|it| it.empty).sum();
    let public: usize = configs.iter().map(|it| it.public).sum();
    let has_old_resource = resources.any(|resource| resource.starts_with(':'));
    match (public > 0, has_old_resource) {
        _ if empty > public => NacosVersion::Before3,
        (true, false) => NacosVersion::From3,
        (false, true) => NacosVersion::Before3,
        // An upgraded Nacos, or an older one whose clients have named the namespace `public`.
        (true, true) | (false, false) => NacosVersion::Unknown,
    }
}
