//! What a module is made of: what was checked is what runs.

use super::engine::Engine;
use super::inspect;
use super::state::ModuleState;
use super::{DocumentAccess, Exports, Inner, Module, ModuleOptions};
use crate::error::{ImportReport, ImportStatus, LoadError};
use crate::grant::ModuleGrant;
use crate::instance::LegacySettings;
use crate::legacy::Program;
use crate::opaque::Opaque;
use crate::session::DEFAULT_MEMORY;
use numax_engine::{Gone, Source, read_module};
use numax_os::files::with_real_parent;
use numax_policy::{Capability, Handler, NotWasm, Policy, Surface, WasiVersion, init};
use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A component with its policy. Nothing of it is compiled, so that it can be looked at within milliseconds.
#[derive(Clone, Debug)]
pub struct Artifact {
    component: Vec<u8>,
    /// Where it was read from.
    path: Option<PathBuf>,
    surface: Surface,
    policy: Policy,
    /// Folder of files that are served before the module is asked.
    files: Option<PathBuf>,
    /// Whether its policy is signed.
    signed: bool,
    /// Takes the place of the guest.
    documents: Option<Arc<dyn DocumentAccess>>,
    /// With a name.
    options: ModuleOptions,
}

impl Artifact {
    /// Reads a component's file. Without a name it is called like that. Blocking.
    ///
    /// # Errors
    /// If there is none, or as [`Artifact::new`].
    pub fn read(path: &Path, policy: Policy, options: ModuleOptions) -> Result<Artifact, LoadError> {
        Artifact::of_file(path, Artifact::read_bytes(path)?, policy, options)
    }

    /// Its first half, for those who verify the bytes before anything looks into them.
    ///
    /// # Errors
    /// If there is no such file.
    pub fn read_bytes(path: &Path) -> Result<Vec<u8>, LoadError> {
        read_module(path).map_err(|source| LoadError::Read { path: path.to_owned(), source })
    }

    /// Its second half.
    ///
    /// # Errors
    /// As [`Artifact::new`].
    pub fn of_file(
        path: &Path,
        component: Vec<u8>,
        policy: Policy,
        mut options: ModuleOptions,
    ) -> Result<Artifact, LoadError> {
        if options.name.is_empty() {
            options.name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        }
        let files = policy.files(path).map(|folder| with_real_parent(&folder).unwrap_or(folder));
        Ok(Artifact { files, path: Some(path.to_owned()), ..Artifact::new(component, policy, options)? })
    }

    /// The same for one that has no policy yet, and so is granted nothing.
    ///
    /// # Errors
    /// As [`Artifact::read`].
    pub fn without_policy(path: &Path) -> Result<Artifact, LoadError> {
        let artifact = Artifact::read(path, Policy::default_denied(), ModuleOptions::default())?;
        Ok(Artifact { policy: Policy::denied_for(&artifact.surface), ..artifact })
    }

    /// Looks at a component.
    ///
    /// # Errors
    /// If it is none.
    pub fn new(component: Vec<u8>, policy: Policy, options: ModuleOptions) -> Result<Artifact, LoadError> {
        let module = options.name.clone();
        let surface = Surface::of(&component).map_err(|why| match why {
            NotWasm::Precompiled => LoadError::Precompiled { module },
            NotWasm::TooLarge(detail) => LoadError::TooLarge { module, detail },
            NotWasm::Corrupt(detail) => LoadError::Corrupt { module, detail },
        })?;
        Ok(Artifact {
            component,
            path: None,
            surface,
            policy,
            files: None,
            signed: false,
            documents: None,
            options,
        })
    }

    /// A module that runs no code, and connects editors to the documents that `access` grants.
    ///
    /// # Errors
    /// As [`Artifact::new`].
    pub fn without_guest(
        access: Arc<dyn DocumentAccess>,
        policy: Policy,
        options: ModuleOptions,
    ) -> Result<Artifact, LoadError> {
        const EMPTY_COMPONENT: &[u8] = b"\0asm\x0d\0\x01\0";
        Ok(Artifact { documents: Some(access), ..Artifact::new(EMPTY_COMPONENT.to_vec(), policy, options)? })
    }

    /// Says whether its policy is signed. Then no link may lead to its folders: the signature would not cover where to.
    #[must_use]
    pub fn signed(self, signed: bool) -> Artifact {
        Artifact { signed, ..self }
    }

    /// The same as if its policy linked unsupported imports to functions that trap.
    #[must_use]
    pub fn trapping_imports(self) -> Artifact {
        Artifact { policy: self.policy.trapping_imports(), ..self }
    }

    /// The bytes that will run.
    pub fn bytes(&self) -> &[u8] {
        &self.component
    }

    /// The policy that they will run under.
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// What it imports and exports.
    pub fn surface(&self) -> &Surface {
        &self.surface
    }

    /// The text of the least policy for what it imports, or of one that grants all that it could ask for.
    pub fn least_policy(&self, grant_all: bool) -> String {
        let imports = inspect::imports(&self.surface, &Policy::default_denied().trapping_imports());
        let options = init::Options {
            grant_all,
            needs_wasi_03: self.surface.wasi_0_3().next().is_some(),
            traps_imports: imports.iter().any(ImportReport::traps),
            ..init::Options::least(&self.options.name)
        };
        // An interface that only traps needs no grant.
        let all_traps = ImportStatus::Trapped { only: Vec::new() };
        let trapped = HashSet::<&str>::from_iter(
            imports.iter().filter(|import| import.status == all_traps).map(|import| import.name.as_str()),
        );
        let mut functions = self.surface.functions.clone();
        functions.retain(|function| function.split_once('#').is_none_or(|(of, _)| !trapped.contains(of)));
        let mut exports = self.surface.exports.clone();
        if self.surface.has_stub_main() {
            exports.retain(|export| !export.starts_with(Handler::Run.interface()));
        }
        init::least_policy(&functions, &exports, &options)
    }

    /// Whether it is a core module, which runs on the legacy ABI.
    pub fn is_legacy(&self) -> bool {
        self.surface.core
    }

    /// A warning if the component was built by a version of numax with a known vulnerability that affects it.
    pub fn security_warning(&self) -> Option<&'static str> {
        super::js_advisory::security_warning(&self.component)
    }

    /// What the host can call of it.
    pub fn handlers(&self) -> Vec<Handler> {
        self.surface.handlers()
    }

    /// Every import with what becomes of it on this node, under its policy.
    pub fn imports(&self) -> Vec<ImportReport> {
        inspect::imports(&self.surface, &self.policy)
    }

    /// Whether a node can run it, as far as that shows before it is compiled, which may take many seconds.
    ///
    /// # Errors
    /// Why it cannot.
    pub fn check(&self) -> Result<(), LoadError> {
        let module = self.options.name.clone();
        let imports = self.imports();
        if self.is_legacy() {
            return self.check_legacy(&imports).map_err(|detail| LoadError::CoreModule { module, detail });
        }
        if let Some(reason) = super::wasi_03::refusal(&self.surface, &self.policy) {
            return Err(LoadError::AsyncWasi { module, reason });
        }
        if imports.iter().any(|import| !import.links()) {
            let can_trap = imports.iter().all(|it| it.links() || inspect::can_trap(&self.surface, &it.name));
            return Err(LoadError::Imports { module, imports, can_trap });
        }
        if let Some(queue) = self.policy.queues().first().filter(|_| !self.handlers().contains(&Handler::Job))
        {
            return Err(LoadError::NoJobHandler { module, queue: queue.name.clone() });
        }
        if module.contains('/') && self.policy.allows(Capability::Locks, "") {
            return Err(LoadError::LocksWithSlash { module });
        }
        if self.documents.is_some() {
            return Ok(());
        }
        if let Some(folder) = &self.files {
            // Pages may be all that there is.
            return match folder.is_dir() && !folder.is_symlink() {
                true => Ok(()),
                false => Err(LoadError::Files { module, folder: folder.clone() }),
            };
        }
        match self.handlers().iter().any(|handler| !matches!(handler, Handler::Message | Handler::Peer)) {
            true => Ok(()),
            false => Err(LoadError::Nothing { module, exports: self.surface.exports.clone() }),
        }
    }

    /// Whether its memory is within its quota. Or a reload would put it in the place of a version that works, and only the next
    /// request would show that.
    ///
    /// # Errors
    /// If no instance of it could start.
    pub fn check_memory(&self) -> Result<(), LoadError> {
        let limit = self.policy.quotas().memory_max_mb.unwrap_or(DEFAULT_MEMORY >> 20);
        // Every instance has something beside its memory.
        let needs = (self.surface.memory >> 20) + 1;
        match needs <= limit {
            true => Ok(()),
            false => Err(LoadError::Memory { module: self.options.name.clone(), needs, limit }),
        }
    }

    /// Whether its job handler has a queue. A node only warns of that, so that a policy can drop its last queue.
    ///
    /// # Errors
    /// If nothing would call the handler.
    pub fn check_queues(&self) -> Result<(), LoadError> {
        match self.policy.queues().is_empty() && self.handlers().contains(&Handler::Job) {
            true => Err(LoadError::NoQueue { module: self.options.name.clone() }),
            false => Ok(()),
        }
    }

    fn check_legacy(&self, imports: &[ImportReport]) -> Result<(), String> {
        if let Some(import) = imports.iter().find(|import| !import.links()) {
            return Err(format!("it imports {import}"));
        }
        if self.handlers().is_empty() {
            return Err("it exports neither `run` nor `_start`".to_owned());
        }
        if self.policy.wasi() == WasiVersion::P3 {
            return Err("its policy says wasi = \"0.3\", which only components can use".to_owned());
        }
        if !self.policy.queues().is_empty() {
            return Err("its policy declares queues, and only components can run jobs".to_owned());
        }
        if !self.policy.fs().is_empty() {
            return Err("its policy grants `fs`, and only components can have folders".to_owned());
        }
        Ok(())
    }

    /// Compiles and links a core module, and says whether the cache had it.
    fn link_legacy(&self, engine: &Engine, source: &mut Source) -> Result<(Exports, bool), LoadError> {
        let name = &self.options.name;
        let (module, cached) = engine.wasm().compile_core(source).map_err(|e| not_loaded(name.clone(), e))?;
        let id = self.path.as_ref().map_or_else(|| name.clone(), |path| path.to_string_lossy().into_owned());
        let program =
            Program::link(&module, LegacySettings { id, structured_log: self.options.structured_log })
                .map_err(|e| LoadError::CoreModule { module: name.clone(), detail: format!("{e:#}") })?;
        tracing::warn!(
            module = %name,
            "core modules are maintained through numax 0.2.x and deprecated in 0.3.0; docs/guides/legacy.md shows what \
             replaces their functions"
        );
        Ok((Exports::legacy(program), cached))
    }

    /// The same for a component.
    fn link(&self, engine: &Engine, source: &mut Source) -> Result<(Exports, bool), LoadError> {
        let name = &self.options.name;
        let wasm = engine
            .wasm_for(self.policy.wasi())
            .map_err(|error| LoadError::AsyncWasi { module: name.clone(), reason: format!("{error:#}") })?;
        let (compiled, loaded) = wasm.component(source).map_err(|e| not_loaded(name.clone(), e))?;
        if let Some(profiles) = engine.wasm().profiles() {
            profiles.begin(&self.options.name, &compiled);
        }
        let mismatch = |detail| LoadError::Mismatch { module: name.clone(), detail };
        let linker = engine.linker(self.policy.wasi()).map_err(|e| mismatch(format!("{e:#}")))?;
        let with_traps = self.policy.traps_imports().then(|| {
            super::traps::linker(linker, compiled.component(), &self.imports())
                .map_err(|e| mismatch(format!("{e:#}")))
        });
        let with_traps = with_traps.transpose()?;
        let linker = with_traps.as_ref().unwrap_or(linker);
        let pre = compiled.link(linker).map_err(|e| mismatch(format!("{e:#}")))?;
        let exports = Exports::find(&self.surface, &pre, loaded).map_err(mismatch)?;
        #[cfg(feature = "experimental-crdts")]
        if exports.crdt.is_some() {
            let checked = compiled.isolate().and_then(|alone| {
                crate::crdts::check(&alone, engine.config().call_cpu, self.policy.quotas().memory_max_mb)
            });
            checked
                .map_err(|e| LoadError::Laws { module: name.clone(), detail: e.root_cause().to_string() })?;
        }
        Ok((exports, compiled.cached))
    }

    /// Compiles it, unless the cache has it. Blocking, and seconds long for a large component that is new.
    ///
    /// # Errors
    /// As [`Artifact::check`] and [`Artifact::check_memory`], and if it is invalid inside. Nothing of the module has run.
    pub fn load(mut self, engine: &Engine) -> Result<Module, LoadError> {
        self.check()?;
        self.check_memory()?;
        for warning in self.policy.warnings() {
            tracing::warn!(module = %self.options.name, "{warning}");
        }
        if let Err(warning) = self.check_queues() {
            tracing::warn!(module = %self.options.name, "{warning}");
        }
        if let Some(warning) = self.security_warning() {
            tracing::warn!(module = %self.options.name, "{warning}");
        }
        let _paths =
            engine.protected_paths().admit(&self.options.name, &self.policy, &self.options.guarded)?;
        let folders = crate::wasi::folders::open(&self.options.name, &self.policy, self.signed)?;
        engine.folder_disks().add(&self.options.name, &self.policy);
        let uses_spin_headers = super::spin::uses_headers(&self.component);
        let may_use_live = self.documents.is_some()
            || self.policy.has_sql()
            || memchr::memmem::find(&self.component, b"numax:runtime/live").is_some();
        let source = &mut Source::new(
            std::mem::take(&mut self.component),
            self.path.clone(),
            self.options.queued.clone(),
        );
        let (exports, cached) = if self.documents.is_some() {
            (Exports::default(), false)
        } else if self.is_legacy() {
            self.link_legacy(engine, source)?
        } else {
            self.link(engine, source)?
        };
        let Artifact { surface, policy, files, documents, options, .. } = self;
        let ModuleOptions { name, env, mut args, stdin, before, guarantee, .. } = options;
        if surface.core && args.is_empty() {
            args.push(name.clone());
        }
        let mut kind = exports.kind();
        kind.http |= files.is_some() || documents.is_some();
        kind.job &= !policy.queues().is_empty();
        let env = env.into_iter().filter(|(variable, _)| policy.env_allowed(variable)).collect();
        let grant = ModuleGrant::new(name, policy, engine.config().deterministic.clone())
            .with_guarantee(guarantee)
            .audited(engine.audit().cloned())
            .beside(engine.folder_disks().clone());
        let grant = Arc::new(match &before {
            Some(before) => grant.after(before.grant()),
            None => grant,
        });
        let inner = Inner {
            code: source.hash,
            state: ModuleState::new(grant.clone(), before.as_ref().map(Module::state)),
            grant,
            env,
            args,
            stdin,
            files,
            folders,
            _paths,
            kind,
            overhead: surface.overhead,
            cached,
            uses_spin_headers,
            may_use_live,
            imports_atomics: surface.imports_atomics(),
            documents,
            engine: engine.clone(),
            exports,
        };
        Ok(Module { inner: Opaque::new(inner) })
    }
}

/// What wasmtime says of a component that is valid and does not fit into the slots of its instances. It has no type of
/// its own for them; what it says otherwise of a component is that it is none.
const LIMITS: [&str; 2] = ["exceeds the configured maximum", "which exceeds the limit of"];

/// Why a component could not be compiled.
fn not_loaded(module: String, error: wasmtime::Error) -> LoadError {
    let detail = match error.downcast() {
        Ok(Gone { path, source }) => return LoadError::Read { path, source },
        Err(error) => format!("{error:#}"),
    };
    match LIMITS.iter().any(|limit| detail.contains(limit)) {
        true => LoadError::TooLarge { module, detail },
        false => LoadError::Corrupt { module, detail },
    }
}
