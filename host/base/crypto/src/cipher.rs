//! The modes of AES.

use crate::any_aes::AnyAes;
use crate::{Invalid, MAX_INPUT, Result, at_most};
use aes::cipher::array::ArraySize;
use aes::cipher::block_padding::Pkcs7;
use aes::cipher::common::InnerInit;
use aes::cipher::consts::{U12, U13, U14, U15, U16};
use aes::cipher::{BlockModeDecrypt, BlockModeEncrypt, InnerIvInit, StreamCipher};
use aes_gcm::aead::{Aead, Payload};
use aes_gcm::{AesGcm, Nonce, TagSize};
use aes_kw::AesKw;

/// A symmetric cipher and its parameters.
#[derive(Clone, Debug, Default)]
pub struct Cipher {
    /// `AES-GCM`, `AES-CBC`, `AES-CTR` or `AES-KW`.
    pub name: String,
    /// The initialisation vector, or the first counter block.
    pub iv: Vec<u8>,
    /// For GCM: data that is authenticated but not encrypted.
    pub additional_data: Vec<u8>,
    /// For GCM: bytes of the tag.
    pub tag_length: u32,
}

#[derive(Clone, Copy)]
enum Direction {
    Encrypt,
    Decrypt,
}

/// None if the mode rejects the data.
type Output = Result<Option<Vec<u8>>>;

impl Cipher {
    /// Encrypts `data`.
    pub fn encrypt(&self, key: &[u8], data: &[u8]) -> Result<Vec<u8>> {
        self.apply(Direction::Encrypt, key, data)?
            .ok_or_else(|| Invalid(format!("{} cannot encrypt {} bytes", self.name, data.len())))
    }

    /// Decrypts `data`. Returns none if the tag or the padding is wrong.
    pub fn decrypt(&self, key: &[u8], data: &[u8]) -> Result<Option<Vec<u8>>> {
        self.apply(Direction::Decrypt, key, data)
    }

    fn apply(&self, direction: Direction, key: &[u8], data: &[u8]) -> Output {
        let aes = AnyAes::new(key)?;
        match self.name.as_str() {
            "AES-GCM" if self.iv.len() == 16 => self.gcm::<U16>(direction, aes, data),
            "AES-GCM" => self.gcm::<U12>(direction, aes, data),
            _ if !self.additional_data.is_empty() || self.tag_length != 0 => {
                Err(Invalid::new("only AES-GCM has additional data and a tag"))
            }
            "AES-CBC" => self.cbc(direction, aes, data),
            "AES-CTR" => self.ctr(aes, data),
            "AES-KW" => self.key_wrap(direction, aes, data),
            name => Err(Invalid::unknown("cipher", name, "AES-GCM, AES-CBC, AES-CTR or AES-KW")),
        }
    }

    fn gcm<N: ArraySize>(&self, direction: Direction, aes: AnyAes, data: &[u8]) -> Output {
        let nonce = Nonce::<N>::try_from(self.iv.as_slice()).map_err(|_| self.wrong_iv("12 or 16"))?;
        let run = match self.tag_length {
            12 => gcm::<N, U12>,
            13 => gcm::<N, U13>,
            14 => gcm::<N, U14>,
            15 => gcm::<N, U15>,
            16 => gcm::<N, U16>,
            other => return Err(Invalid(format!("the tag of AES-GCM has 12 to 16 bytes, not {other}"))),
        };
        Ok(run(direction, aes, &nonce, Payload { msg: data, aad: &self.additional_data }))
    }

    fn cbc(&self, direction: Direction, aes: AnyAes, data: &[u8]) -> Output {
        let iv = self.block_iv()?;
        Ok(match direction {
            Direction::Encrypt => {
                Some(cbc::Encryptor::inner_iv_init(aes, &iv).encrypt_padded_vec::<Pkcs7>(data))
            }
            Direction::Decrypt => {
                cbc::Decryptor::inner_iv_init(aes, &iv).decrypt_padded_vec::<Pkcs7>(data).ok()
            }
        })
    }

    fn ctr(&self, aes: AnyAes, data: &[u8]) -> Output {
        let mut stream = ctr::Ctr128BE::from_core(ctr::CtrCore::inner_iv_init(aes, &self.block_iv()?));
        let mut output = data.to_vec();
        Ok(stream.try_apply_keystream(&mut output).is_ok().then_some(output))
    }

    fn key_wrap(&self, direction: Direction, aes: AnyAes, data: &[u8]) -> Output {
        at_most("wrapped key", data.len(), MAX_INPUT)?;
        if !self.iv.is_empty() {
            return Err(self.wrong_iv("0"));
        }
        let wrap = AesKw::inner_init(aes);
        let mut buffer = vec![0; data.len() + 8];
        // RFC 3394 requires a key of at least 16 bytes. The crate accepts less, and an empty key would not be authenticated.
        let output = match direction {
            Direction::Encrypt if data.len() >= 16 => wrap.wrap_key(data, &mut buffer).ok(),
            Direction::Decrypt if data.len() >= 24 => wrap.unwrap_key(data, &mut buffer).ok(),
            _ => None,
        };
        Ok(output.map(<[u8]>::to_vec))
    }

    fn block_iv(&self) -> Result<aes::Block> {
        self.iv.as_slice().try_into().map_err(|_| self.wrong_iv("16"))
    }

    fn wrong_iv(&self, expected: &str) -> Invalid {
        Invalid(format!("the iv of {} has {expected} bytes, not {}", self.name, self.iv.len()))
    }
}

fn gcm<N: ArraySize, T: TagSize>(
    direction: Direction,
    aes: AnyAes,
    nonce: &Nonce<N>,
    payload: Payload<'_, '_>,
) -> Option<Vec<u8>> {
    let gcm = AesGcm::<AnyAes, N, T>::from(aes);
    match direction {
        Direction::Encrypt => gcm.encrypt(nonce, payload).ok(),
        Direction::Decrypt => gcm.decrypt(nonce, payload).ok(),
    }
}
