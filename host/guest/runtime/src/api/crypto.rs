//! `numax:runtime/crypto`. It is linked by hand, because each call runs on a blocking thread under the instance's meter.

use super::Answer;
use super::compute::{answer, compute};
use crate::grant::SessionError;
use crate::instance::Data;
use crate::session::no_memory;
use numax_crypto::{self as crypto, Invalid, Scrypt};
use numax_limits::Size;
use wasmtime::StoreContextMut;
use wasmtime::component::{ComponentNamedList, ComponentType, Lift, Linker, LinkerInstance, Lower};

type Bytes = Vec<u8>;

#[derive(ComponentType, Lift)]
#[component(record)]
struct Cipher {
    name: String,
    iv: Bytes,
    #[component(name = "additional-data")]
    additional_data: Bytes,
    #[component(name = "tag-length")]
    tag_length: u32,
}

#[derive(ComponentType, Lift)]
#[component(record)]
struct Scheme {
    name: String,
    hash: Option<String>,
}

/// The work of one call, and its cost.
struct Job<T> {
    /// Slow work has its own queue, so that checking a token does not wait for other users' logins.
    size: Size,
    /// Bytes of the arguments, which the job holds while it waits.
    held: usize,
    /// Bytes that it allocates while it runs.
    working: u64,
    work: Box<dyn FnOnce() -> crypto::Result<T> + Send>,
}

impl<T: Send + 'static> Job<T> {
    fn new(size: Size, held: usize, work: impl FnOnce() -> crypto::Result<T> + Send + 'static) -> Self {
        Self { size, held, working: 0, work: Box::new(work) }
    }

    async fn run(self, data: &mut Data) -> Answer<T> {
        let _arguments = data.session.memory.reserve(self.held as u64).map_err(|_| no_memory())?;
        compute(&mut data.session, self.size, self.working, self.work).await?.map_err(invalid)
    }
}

pub(crate) fn add_to_linker(linker: &mut Linker<Data>) -> wasmtime::Result<()> {
    let l = &mut linker.instance("numax:runtime/crypto@0.2.0")?;
    link(l, "pbkdf2", |(hash, password, salt, iterations, length): (String, Bytes, Bytes, u32, u32)| {
        let held = hash.len() + password.len() + salt.len();
        Ok(Job::new(Size::Large, held, move || crypto::pbkdf2(&hash, &password, &salt, iterations, length)))
    })?;
    link(l, "scrypt", |(password, salt, n, r, p, length): (Bytes, Bytes, u32, u32, u32, u32)| {
        let scrypt = Scrypt::new(n, r, p)?;
        let held = password.len() + salt.len();
        let job = Job::new(Size::Large, held, move || scrypt.derive(&password, &salt, length));
        Ok(Job { working: scrypt.memory(), ..job })
    })?;
    link(l, "hkdf", |(hash, secret, salt, info, length): (String, Bytes, Bytes, Bytes, u32)| {
        let held = hash.len() + secret.len() + salt.len() + info.len();
        Ok(Job::new(Size::Small, held, move || crypto::hkdf(&hash, &secret, &salt, &info, length)))
    })?;
    link(l, "encrypt", |arguments| Ok(cipher_job(arguments, crypto::Cipher::encrypt)))?;
    link(l, "decrypt", |arguments| Ok(cipher_job(arguments, crypto::Cipher::decrypt)))?;
    link(l, "generate-key", |(kind, seed): (String, Bytes)| {
        let size = if kind.starts_with("RSA") { Size::Large } else { Size::Small };
        Ok(Job::new(size, kind.len() + seed.len(), move || crypto::generate_key(&kind, &seed)))
    })?;
    link(l, "public-key", |(key,): (Bytes,)| {
        Ok(Job::new(Size::Small, key.len(), move || crypto::public_key(&key)))
    })?;
    link(l, "sign", |(scheme, key, data, salt): (Scheme, Bytes, Bytes, Bytes)| {
        let scheme = crypto::Scheme::new(&scheme.name, scheme.hash.as_deref())?;
        let held = key.len() + data.len() + salt.len();
        Ok(Job::new(Size::Small, held, move || scheme.sign(&key, &data, &salt)))
    })?;
    link(l, "verify", |(scheme, key, data, signature): (Scheme, Bytes, Bytes, Bytes)| {
        let scheme = crypto::Scheme::new(&scheme.name, scheme.hash.as_deref())?;
        let held = key.len() + data.len() + signature.len();
        Ok(Job::new(Size::Small, held, move || scheme.verify(&key, &data, &signature)))
    })?;
    link(l, "agree", |(key, peer): (Bytes, Bytes)| {
        Ok(Job::new(Size::Small, key.len() + peer.len(), move || crypto::agree(&key, &peer)))
    })
}

fn cipher_job<T: Send + 'static>(
    (cipher, key, data): (Cipher, Bytes, Bytes),
    apply: fn(&crypto::Cipher, &[u8], &[u8]) -> crypto::Result<T>,
) -> Job<T> {
    let Cipher { name, iv, additional_data, tag_length } = cipher;
    let held = name.len() + iv.len() + additional_data.len() + key.len() + data.len();
    let cipher = crypto::Cipher { name, iv, additional_data, tag_length };
    let working = data.len() as u64;
    Job { working, ..Job::new(Size::Small, held, move || apply(&cipher, &key, &data)) }
}

fn link<A, T>(
    instance: &mut LinkerInstance<'_, Data>,
    name: &str,
    plan: fn(A) -> crypto::Result<Job<T>>,
) -> wasmtime::Result<()>
where
    A: ComponentNamedList + Lift + 'static,
    T: Lower + 'static,
{
    instance.func_wrap_async(name, move |mut cx: StoreContextMut<'_, Data>, arguments: A| {
        Box::new(async move {
            let result = match plan(arguments) {
                Ok(job) => job.run(cx.data_mut()).await,
                Err(error) => Err(invalid(error)),
            };
            answer(cx.data_mut(), result)
        })
    })
}

fn invalid(error: Invalid) -> SessionError {
    SessionError::Invalid(error.0)
}
