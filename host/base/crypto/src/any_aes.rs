//! AES with a key length chosen at run time.
//!
//! The mode crates are generic. Without this type, the program would contain each mode once per key length and CPU feature.

use crate::{Invalid, Result};
use aes::cipher::consts::{U1, U16};
use aes::cipher::inout::InOut;
use aes::cipher::{
    BlockCipherDecBackend, BlockCipherDecClosure, BlockCipherDecrypt, BlockCipherEncBackend,
    BlockCipherEncClosure, BlockCipherEncrypt, BlockSizeUser, KeyInit, ParBlocksSizeUser,
};
use aes::{Aes128, Aes192, Aes256, Block};

pub(crate) enum AnyAes {
    Bits128(Box<Aes128>),
    Bits192(Box<Aes192>),
    Bits256(Box<Aes256>),
}

impl AnyAes {
    pub(crate) fn new(key: &[u8]) -> Result<Self> {
        let aes = match key.len() {
            16 => Aes128::new_from_slice(key).map(Box::new).map(Self::Bits128),
            24 => Aes192::new_from_slice(key).map(Box::new).map(Self::Bits192),
            _ => Aes256::new_from_slice(key).map(Box::new).map(Self::Bits256),
        };
        aes.map_err(|_| Invalid(format!("an AES key has 16, 24 or 32 bytes, not {}", key.len())))
    }
}

impl BlockSizeUser for AnyAes {
    type BlockSize = U16;
}

impl ParBlocksSizeUser for AnyAes {
    type ParBlocksSize = U1;
}

impl BlockCipherEncBackend for AnyAes {
    #[inline(never)]
    fn encrypt_block(&self, block: InOut<'_, '_, Block>) {
        match self {
            Self::Bits128(aes) => aes.encrypt_block_inout(block),
            Self::Bits192(aes) => aes.encrypt_block_inout(block),
            Self::Bits256(aes) => aes.encrypt_block_inout(block),
        }
    }
}

impl BlockCipherDecBackend for AnyAes {
    #[inline(never)]
    fn decrypt_block(&self, block: InOut<'_, '_, Block>) {
        match self {
            Self::Bits128(aes) => aes.decrypt_block_inout(block),
            Self::Bits192(aes) => aes.decrypt_block_inout(block),
            Self::Bits256(aes) => aes.decrypt_block_inout(block),
        }
    }
}

impl BlockCipherEncrypt for AnyAes {
    fn encrypt_with_backend(&self, mode: impl BlockCipherEncClosure<BlockSize = U16>) {
        mode.call(self);
    }
}

impl BlockCipherDecrypt for AnyAes {
    fn decrypt_with_backend(&self, mode: impl BlockCipherDecClosure<BlockSize = U16>) {
        mode.call(self);
    }
}
