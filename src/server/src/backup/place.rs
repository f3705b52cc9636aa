//! Where backups are kept: a directory, or a prefix in a bucket.
//!
//! Contract: every call blocks, and what it has written is durable when it returns. What looks like a URL is never taken for a
//! directory. Only the owner may read the files in a directory, which is why they do not go through `object_store`.

use super::bucket::{Bucket, Upload};
use anyhow::{Context as _, bail, ensure};
use hapax_store::disk::{Disk as _, RealDisk, replace_file};
use std::ffi::OsStr;
use std::fmt;
use std::fs::{self, DirBuilder, File};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// A directory, or a prefix in a bucket. It need not exist.
#[derive(Clone, Debug)]
pub enum Place {
    /// On this machine.
    Directory(PathBuf),
    /// In S3, Google Cloud Storage or Azure.
    Bucket(Bucket),
}

/// A file that is being written. Unless it is finished, any part of it may be there.
pub(super) enum NewFile {
    Local(File),
    Remote(Box<Upload>),
}

impl Place {
    /// The place that an operator has named.
    pub fn parse(name: &OsStr) -> anyhow::Result<Self> {
        const KINDS: &str = "give a directory, or a URL that begins with s3://, gs:// or az://";
        let text = name.to_string_lossy();
        ensure!(text != "-" && !text.is_empty(), "a backup has several files: {KINDS}");

        // `s3:bucket` and `host:/backups` are slips too. `monday-10:00` is a directory.
        let scheme = text.split_once(':').filter(|(scheme, rest)| {
            !scheme.contains('/') && (rest.starts_with('/') || Bucket::has_scheme(&scheme.to_lowercase()))
        });
        match scheme {
            None => Ok(Self::Directory(name.into())),
            Some((scheme, rest)) if Bucket::has_scheme(scheme) && rest.starts_with("//") => {
                Bucket::of(name.to_str().context("the URL is not UTF-8")?).map(Self::Bucket)
            }
            Some((scheme, _)) => {
                bail!("`{scheme}:` begins no known URL: {KINDS}. Put ./ before a directory of that name")
            }
        }
    }

    /// The place of this name directly below.
    #[must_use]
    pub fn join(&self, name: &str) -> Self {
        match self {
            Self::Directory(dir) => Self::Directory(dir.join(name)),
            Self::Bucket(bucket) => Self::Bucket(bucket.join(name)),
        }
    }

    /// The names of the places directly below, in order.
    pub fn children(&self) -> anyhow::Result<Vec<String>> {
        let listed = match self {
            Self::Directory(dir) => subdirectories(dir),
            Self::Bucket(bucket) => bucket.children(),
        };
        let mut names = listed.with_context(|| format!("cannot read {self}"))?;
        names.sort();
        Ok(names)
    }

    /// Whether it is absent, or has nothing but what a new file system has.
    pub fn is_empty(&self) -> anyhow::Result<bool> {
        let is_empty = match self {
            Self::Directory(dir) => match fs::read_dir(dir) {
                Ok(mut entries) => Ok(entries.all(|it| it.is_ok_and(|it| it.file_name() == "lost+found"))),
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
                Err(error) => Err(error),
            },
            Self::Bucket(bucket) => bucket.is_empty(),
        };
        is_empty.with_context(|| format!("cannot read {self}"))
    }

    pub(super) fn is_link(&self) -> bool {
        matches!(self, Self::Directory(dir) if dir.is_symlink())
    }

    /// The files directly below whose names sort after this one, with their sizes. An absent place has none.
    pub(super) fn files(&self, after: &str) -> io::Result<Vec<(String, u64)>> {
        let dir = match self {
            Self::Directory(dir) if dir.try_exists()? => dir,
            Self::Directory(_) => return Ok(Vec::new()),
            Self::Bucket(bucket) => return bucket.files(after),
        };

        // One may be deleted meanwhile.
        let entries = fs::read_dir(dir)?.collect::<io::Result<Vec<_>>>()?.into_iter();
        let file = |entry: fs::DirEntry| {
            let name = entry.file_name().into_string().ok().filter(|name| name.as_str() > after)?;
            Some((name, entry.metadata().map_or(1, |it| it.len())))
        };
        Ok(entries.filter_map(file).collect())
    }

    /// Makes the place, unless it is there.
    pub(super) fn make(&self) -> io::Result<()> {
        let Self::Directory(dir) = self else { return Ok(()) };
        let missing = dir.ancestors().take_while(|it| !it.exists()).count();
        DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
        dir.canonicalize()?.ancestors().skip(1).take(missing).try_for_each(|parent| RealDisk.sync_dir(parent))
    }

    /// Writes a small file, whole or not at all, unless the name is taken. Of several callers, at most one succeeds.
    pub(super) fn create_new(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        match self {
            Self::Directory(dir) => {
                let mut file = tempfile::NamedTempFile::new_in(dir)?;
                file.write_all(bytes)?;
                file.as_file().sync_all()?;
                file.persist_noclobber(dir.join(name))?;
                RealDisk.sync_dir(dir)
            }
            Self::Bucket(bucket) => bucket.create_new(name, bytes),
        }
    }

    /// Begins a file, in the place of any that has its name.
    pub(super) fn create(&self, name: &str) -> io::Result<NewFile> {
        match self {
            Self::Directory(dir) => {
                let mut options = File::options();
                options.write(true).create(true).truncate(true).mode(0o600);
                options.open(dir.join(name)).map(NewFile::Local)
            }
            Self::Bucket(bucket) => Ok(NewFile::Remote(Box::new(bucket.upload(name)))),
        }
    }

    /// Writes a small file, whole or not at all.
    pub(super) fn replace(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        match self {
            Self::Directory(dir) => replace_file(&RealDisk, &dir.join(name), bytes),
            Self::Bucket(bucket) => bucket.put(name, bytes),
        }
    }

    pub(super) fn open(&self, name: &str) -> io::Result<Box<dyn BufRead + Send>> {
        match self {
            Self::Directory(dir) => Ok(Box::new(BufReader::new(File::open(dir.join(name))?))),
            Self::Bucket(bucket) => Ok(Box::new(bucket.download(name)?)),
        }
    }

    pub(super) fn size(&self, name: &str) -> io::Result<u64> {
        match self {
            Self::Directory(dir) => Ok(dir.join(name).metadata()?.len()),
            Self::Bucket(bucket) => bucket.size(name),
        }
    }

    /// An error is no answer: the file may be there.
    pub(super) fn has(&self, name: &str) -> io::Result<bool> {
        match self.size(name) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            size => size.map(|_| true),
        }
    }

    pub(super) fn delete(&self, name: &str) -> io::Result<()> {
        match self {
            Self::Directory(dir) => fs::remove_file(dir.join(name)).and_then(|()| RealDisk.sync_dir(dir)),
            Self::Bucket(bucket) => bucket.delete(name),
        }
    }

    pub(super) fn delete_each(&self, names: Vec<String>) -> io::Result<()> {
        match self {
            Self::Directory(dir) => names.iter().try_for_each(|name| fs::remove_file(dir.join(name))),
            Self::Bucket(bucket) => bucket.delete_each(names),
        }
    }

    /// Deletes it with all that is in it.
    pub fn delete_all(&self) -> io::Result<()> {
        match self {
            Self::Directory(dir) => fs::remove_dir_all(dir),
            Self::Bucket(bucket) => bucket.delete_all(),
        }
    }
}

fn subdirectories(dir: &Path) -> io::Result<Vec<String>> {
    let entries = fs::read_dir(dir)?.collect::<io::Result<Vec<_>>>()?;
    let dirs = entries.into_iter().filter(|entry| entry.path().is_dir());
    Ok(dirs.filter_map(|entry| entry.file_name().into_string().ok()).collect())
}

impl From<&Path> for Place {
    fn from(dir: &Path) -> Self {
        Self::Directory(dir.to_owned())
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory(dir) => dir.display().fmt(f),
            Self::Bucket(bucket) => bucket.fmt(f),
        }
    }
}

impl NewFile {
    pub(super) fn finish(self) -> io::Result<()> {
        match self {
            Self::Local(file) => file.sync_all(),
            Self::Remote(upload) => upload.finish(),
        }
    }
}

impl Write for NewFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Local(file) => file.write(bytes),
            Self::Remote(upload) => upload.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_looks_like_a_url_is_no_directory() {
        for name in ["/backups", "monday-10:00", "./s3://bucket", "a/b:/c", "2026-11-24T06:07"] {
            assert!(matches!(Place::parse(name.as_ref()), Ok(Place::Directory(_))), "{name}");
        }
        for name in
            ["-", "", "s3:bucket", "s3:/bucket", "S3://bucket", "https://host/b", "host:/b", "file:///b"]
        {
            let error = Place::parse(name.as_ref()).expect_err(name).to_string();
            assert!(error.contains("s3://, gs:// or az://"), "{name}: {error}");
        }
    }

    #[test]
    fn a_url_has_only_a_bucket_and_a_prefix_and_its_secrets_are_not_shown() {
        for name in
            ["s3://", "s3:///a", "s3://id:hush@bucket/a", "az://bucket/a?sig=hush", "s3://bucket/a/../b"]
        {
            let error = format!("{:#}", Place::parse(name.as_ref()).expect_err(name));
            assert!(!error.contains("hush"), "{name}: {error}");
        }
    }
}
