//! The fields of a struct and the variants of an enum, with their doc comments, read from formatted source.

/// A field or a variant.
pub(super) struct Member {
    /// As serde names a field; as written for a variant.
    pub(super) name: String,
    /// The type of a field.
    pub(super) of_type: String,
    pub(super) doc: String,
    /// Its attributes, joined.
    pub(super) attributes: String,
}

/// The members of `pub KIND NAME { … }`; `None` if the source does not declare it.
pub(super) fn members(source: &str, kind: &str, name: &str) -> Option<Vec<Member>> {
    let (_, rest) = source.split_once(&format!("\npub {kind} {name} {{\n"))?;
    let (mut members, mut doc, mut attributes) = (Vec::new(), Vec::new(), String::new());
    for line in rest.lines().take_while(|line| *line != "}").map(str::trim).filter(|line| !line.is_empty()) {
        if let Some(text) = line.strip_prefix("///") {
            doc.push(text.trim());
        } else if line.starts_with("#[") {
            attributes += line;
        } else {
            let line =
                line.trim_start_matches("pub ").trim_start_matches("pub(super) ").trim_end_matches(',');
            let (written, of_type) = line.split_once(": ").unwrap_or((line, ""));
            let renamed = attributes.split_once("rename = \"").and_then(|(_, rest)| rest.split('"').next());
            assert!(!doc.is_empty(), "{name}: {line} has no doc comment");
            members.push(Member {
                name: renamed.unwrap_or(written).to_owned(),
                of_type: of_type.to_owned(),
                doc: std::mem::take(&mut doc).join(" "),
                attributes: std::mem::take(&mut attributes),
            });
        }
    }
    Some(members)
}
