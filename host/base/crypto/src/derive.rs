//! Key derivation. A call cannot be interrupted, so each function limits its cost.

use crate::hash::Hash;
use crate::{Invalid, MAX_INPUT, Result, at_most};
use ring::{hkdf, pbkdf2};
use std::num::NonZeroU32;

/// Bytes derived from a password.
const MAX_OUTPUT: usize = 1024;

/// Bytes of HKDF's `info`, which is hashed up to 255 times. Node.js has the same limit.
const MAX_INFO: usize = 1024;

/// HMAC computations of one PBKDF2 call: three times the default of Werkzeug.
const MAX_ROUNDS: u64 = 3_000_000;

/// Bytes of a block of scrypt.
const BLOCK: u64 = 128;

/// Limits on scrypt's `n * r` (memory), `n * r * p` (time) and `r * p` (its PBKDF2 steps). They admit n = 2^17 with r = 8.
const MAX_SCRYPT: (u128, u128, u128) = (1 << 20, 1 << 21, 1 << 10);

/// Derives `length` bytes with PBKDF2.
pub fn pbkdf2(hash: &str, password: &[u8], salt: &[u8], iterations: u32, length: u32) -> Result<Vec<u8>> {
    let hash = Hash::parse(hash)?;
    let mut output = output_for(password, salt, length)?;
    let limit = MAX_ROUNDS / output.len().div_ceil(hash.size()).max(1) as u64;
    let Some(iterations) = NonZeroU32::new(iterations).filter(|n| u64::from(n.get()) <= limit) else {
        return Err(Invalid(format!(
            "PBKDF2 takes 1 to {limit} iterations for {length} bytes, not {iterations}"
        )));
    };
    let algorithm = match hash {
        Hash::Sha1 => pbkdf2::PBKDF2_HMAC_SHA1,
        Hash::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
        Hash::Sha384 => pbkdf2::PBKDF2_HMAC_SHA384,
        Hash::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
    };
    pbkdf2::derive(algorithm, iterations, salt, password, &mut output);
    Ok(output)
}

/// Parameters of scrypt that are within the limits.
#[derive(Clone, Copy, Debug)]
pub struct Scrypt(scrypt::Params);

impl Scrypt {
    /// Checks the cost `n`, the block size `r` and the parallelism `p`.
    pub fn new(n: u32, r: u32, p: u32) -> Result<Self> {
        if n < 2 || !n.is_power_of_two() {
            return Err(Invalid(format!("scrypt's n must be a power of two above 1, not {n}")));
        }
        let (memory, time, width) = MAX_SCRYPT;
        let blocks = u128::from(n) * u128::from(r);
        if blocks > memory || blocks * u128::from(p) > time || u128::from(r) * u128::from(p) > width {
            return Err(Invalid(format!(
                "scrypt with n={n}, r={r}, p={p} costs too much: n*r may be {memory}, n*r*p {time}, and r*p {width}"
            )));
        }
        scrypt::Params::new(n.ilog2() as u8, r, p)
            .map(Self)
            .map_err(|_| Invalid(format!("n={n}, r={r}, p={p} are not valid parameters of scrypt")))
    }

    /// Bytes that [`derive`](Self::derive) allocates.
    pub fn memory(&self) -> u64 {
        BLOCK * u64::from(self.0.r()) * ((1 << self.0.log_n()) + u64::from(self.0.p()) + 1)
    }

    /// Derives `length` bytes.
    pub fn derive(&self, password: &[u8], salt: &[u8], length: u32) -> Result<Vec<u8>> {
        let mut output = output_for(password, salt, length)?;
        scrypt::scrypt(password, salt, &self.0, &mut output)
            .map_err(|_| Invalid::new("scrypt derives at least one byte"))?;
        Ok(output)
    }
}

fn output_for(password: &[u8], salt: &[u8], length: u32) -> Result<Vec<u8>> {
    at_most("password", password.len(), MAX_INPUT)?;
    at_most("salt", salt.len(), MAX_INPUT)?;
    at_most("derived key", length as usize, MAX_OUTPUT)?;
    Ok(vec![0; length as usize])
}

/// Derives `length` bytes with HKDF.
pub fn hkdf(hash: &str, secret: &[u8], salt: &[u8], info: &[u8], length: u32) -> Result<Vec<u8>> {
    let hash = Hash::parse(hash)?;
    at_most("salt", salt.len(), MAX_INPUT)?;
    at_most("info", info.len(), MAX_INFO)?;
    at_most("derived key", length as usize, 255 * hash.size())?;
    let algorithm = match hash {
        Hash::Sha1 => hkdf::HKDF_SHA1_FOR_LEGACY_USE_ONLY,
        Hash::Sha256 => hkdf::HKDF_SHA256,
        Hash::Sha384 => hkdf::HKDF_SHA384,
        Hash::Sha512 => hkdf::HKDF_SHA512,
    };
    let mut output = vec![0; length as usize];
    hkdf::Salt::new(algorithm, salt)
        .extract(secret)
        .expand(&[info], Length(output.len()))
        .and_then(|key| key.fill(&mut output))
        .map_err(|_| Invalid::new("the requested length exceeds what HKDF can derive"))?;
    Ok(output)
}

struct Length(usize);

impl hkdf::KeyType for Length {
    fn len(&self) -> usize {
        self.0
    }
}
