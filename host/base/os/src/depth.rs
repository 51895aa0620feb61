//! How deep folders lie. Where that cannot be told, as on Windows, all are at the top.

use std::fs::File;
use std::io;

/// How many folders are above this one, counted up to `most`. Blocking.
///
/// # Errors
/// The system's.
pub fn levels_above(folder: &File, most: usize) -> io::Result<usize> {
    #[cfg(unix)]
    {
        use rustix::fs::{AtFlags, fstat, statat};
        let mut below = fstat(folder)?;
        let mut path = String::new();
        for level in 0..most {
            path.push_str("../");
            match statat(folder, &path, AtFlags::empty()) {
                Ok(above) if (above.st_dev, above.st_ino) != (below.st_dev, below.st_ino) => below = above,
                Ok(_) | Err(rustix::io::Errno::ACCESS) => return Ok(level),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(most)
    }
    #[cfg(not(unix))]
    {
        let _ = (folder, most);
        Ok(0)
    }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    #[test]
    fn levels_are_counted_upwards() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(root.path().join("a/b/c")).unwrap();
        let [top, bottom] = ["", "a/b/c"].map(|path| File::open(root.path().join(path)).unwrap());
        let above = |folder, most| levels_above(folder, most).unwrap();
        assert_eq!([above(&bottom, 100) - above(&top, 100), above(&bottom, 2)], [3, 2]);
    }
}
