//! The detail codes of failures. Only Nacos's v2 and v3 show them.

macro_rules! codes {
    ($($name:ident = $number:literal $text:literal),* $(,)?) => {
        /// Nacos's detail codes that muster uses.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum Code { $($name = $number),* }

        impl Code {
            pub fn text(self) -> &'static str {
                match self { $(Code::$name => $text),* }
            }
        }
    };
}

codes! {
    AdminExists = 409 "have admin user cannot use it.",
    ParameterMissing = 10_000 "parameter missing",
    AccessDenied = 10_001 "access denied",
    ParameterIllegal = 20_002 "parameter validate error",
    ResourceNotFound = 20_004 "resource not found",
    ResourceConflict = 20_005 "resource conflict",
    TooManyGrays = 20_010 "config gray version version over max count",
    GrayRule = 20_011 "config gray rule format invalid",
    GrayRuleVersion = 20_012 "config gray rule version invalid",
    Weight = 21_001 "weight error",
    InstanceMetadata = 21_002 "instance metadata error",
    InstanceNotFound = 21_003 "instance not found",
    Instance = 21_004 "instance error",
    Selector = 21_006 "selector error",
    ServiceExists = 21_007 "service already exist",
    ServiceNotFound = 21_008 "service not exist",
    ServiceNotDeleted = 21_009 "service delete failure",
    IllegalNamespace = 22_000 "illegal namespace",
    NamespaceNotFound = 22_001 "namespace not exist",
    NamespaceExists = 22_002 "namespace already exist",
    IllegalState = 23_000 "illegal state",
    Server = 30_000 "server error",
    Disabled = 40_001 "API function disabled.",
}
