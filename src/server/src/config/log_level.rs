//! The meaning of `log.level`.
//!
//! Contract: the log is silent only if a level explicitly turns it off. If the text names no general level, that is
//! `info`.

use super::check::Errors;
use super::schema::LogSection;
use tracing_subscriber::filter::{LevelFilter, Targets};

impl LogSection {
    /// The filter for the log.
    ///
    /// # Errors
    /// If a directive is malformed.
    pub(crate) fn targets(&self) -> anyhow::Result<Targets> {
        // The last general level wins.
        let directives = std::iter::once("info".to_owned()).chain(self.directives());
        Ok(directives.collect::<Vec<_>>().join(",").parse()?)
    }

    /// One warning for each word that is not a level. The filter treats such a word as the name of a module.
    pub fn warnings(&self) -> Vec<String> {
        let is_unknown = |word: &String| !word.contains('=') && word.parse::<LevelFilter>().is_err();
        let level = self.targets().ok().and_then(|it| it.default_level()).unwrap_or(LevelFilter::INFO);
        let warning = |word| {
            format!(
                "log.level: {word:?} is none of error, warn, info, debug, trace, or MODULE=LEVEL; logging at {level}"
            )
        };
        self.directives().filter(is_unknown).map(warning).collect()
    }

    pub(crate) fn check(&self, errors: &mut Errors) {
        errors.that(self.targets().is_ok(), "log.level", "is not a level or a list of directives");
    }

    /// The directives, spelled as the filter expects them.
    fn directives(&self) -> impl Iterator<Item = String> {
        fn level(word: &str) -> &str {
            if word.trim().eq_ignore_ascii_case("warning") { "warn" } else { word.trim() }
        }
        let directives = self.level.split(',').filter(|directive| !directive.trim().is_empty());
        directives.map(|directive| match directive.rsplit_once('=') {
            Some((module, word)) => format!("{}={}", module.trim(), level(word)),
            None => level(directive).to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tracing::Level;

    /// The most detailed level that a module logs, and the number of warnings.
    fn effect(level: &str, module: &str) -> (Option<Level>, usize) {
        let section = LogSection { level: level.to_owned(), ..LogSection::default() };
        let targets = section.targets().unwrap();
        let levels = [Level::TRACE, Level::DEBUG, Level::INFO, Level::WARN, Level::ERROR];
        (levels.into_iter().find(|level| targets.would_enable(module, level)), section.warnings().len())
    }

    #[test]
    fn no_spelling_silences_the_log() {
        for (text, level, warnings) in [
            ("warning", Level::WARN, 0),
            (" WARNING ", Level::WARN, 0),
            ("error", Level::ERROR, 0),
            ("inof", Level::INFO, 1),
            ("fatal", Level::INFO, 1),
            ("", Level::INFO, 0),
            ("debug,", Level::DEBUG, 0),
            ("debug,verbose", Level::DEBUG, 1),
            ("hapax_raft=debug", Level::INFO, 0),
            ("error, hapax_server = warning", Level::WARN, 0),
        ] {
            assert_eq!(effect(text, "hapax_server::node"), (Some(level), warnings), "{text:?}");
        }
        assert_eq!(effect("off", "hapax_server"), (None, 0));
        assert_eq!(effect("hapax_raft", "hapax_raft::shard"), (Some(Level::TRACE), 1));
    }
}
