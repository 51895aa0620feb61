//! Limits and bad input. The tests of the JavaScript SDK compare the algorithms with Node.js, on a real node.

use super::*;

fn hex(bytes: Result<Vec<u8>>) -> String {
    bytes.unwrap().iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn derived_keys_equal_those_of_pythons_hashlib() {
    assert_eq!(
        hex(pbkdf2("SHA-1", b"tea", b"salt", 3, 24)),
        "095a06bccd032cdb5573b5401feae77ffd36c4dd7877fa9a"
    );
    let scrypt = Scrypt::new(16, 2, 3).unwrap();
    assert_eq!(hex(scrypt.derive(b"tea", b"salt", 8)), "9cfaa8a0670b936e");
}

#[test]
fn expensive_parameters_are_refused() {
    for (iterations, length) in [(0, 32), (3_000_001, 32), (1_500_001, 33), (1, u32::MAX)] {
        pbkdf2("SHA-256", b"", b"", iterations, length).unwrap_err();
    }
    for (n, r, p) in [
        (0, 1, 1),
        (3, 1, 1),
        (2, 0, 1),
        (2, 1, 0),
        (1 << 18, 8, 1),
        (1 << 17, 8, 3),
        (2, 1, 1025),
        (1 << 31, u32::MAX, u32::MAX),
    ] {
        Scrypt::new(n, r, p).unwrap_err();
    }
    assert_eq!(Scrypt::new(1 << 17, 8, 1).unwrap().memory() >> 20, 128);
    pbkdf2("SHA-256", b"", &vec![0; MAX_INPUT + 1], 1, 32).unwrap_err();
    hkdf("SHA-256", b"", b"", b"", u32::MAX).unwrap_err();
    generate_key("RSA-16384", &[1; 32]).unwrap_err();
}

#[test]
fn keys_and_signatures_depend_on_the_arguments_alone() {
    for (kind, name, hash) in [
        ("RSA-2048", "RSA-PSS", Some("SHA-256")),
        ("P-521", "ECDSA", Some("SHA-1")),
        ("Ed25519", "Ed25519", None),
    ] {
        let [key, same, other] = [1, 1, 2].map(|seed| generate_key(kind, &[seed; 32]).unwrap());
        assert!(key == same && key != other, "{kind}");
        let scheme = Scheme::new(name, hash).unwrap();
        let signature = scheme.sign(&key, b"tea", &[7; 32]).unwrap();
        assert_eq!(scheme.sign(&key, b"tea", &[7; 32]).unwrap(), signature);
        assert_eq!(scheme.sign(&key, b"tea", &[]).is_err(), name == "RSA-PSS");
        assert_eq!(scheme.verify(&public_key(&key).unwrap(), b"tea", &signature), Ok(true));
        assert_eq!(scheme.verify(&public_key(&other).unwrap(), b"tea", &signature), Ok(false));
        for end in 0..key.len() {
            public_key(&key[..end]).unwrap_err();
        }
    }
}

#[test]
fn agreement_needs_two_keys_of_one_curve() {
    let keys = ["P-256", "P-384", "X25519"].map(|kind| generate_key(kind, &[1; 32]).unwrap());
    for key in &keys {
        for peer in &keys {
            assert_eq!(agree(key, &public_key(peer).unwrap()).is_ok(), key == peer);
        }
    }
}

#[test]
fn truncated_ciphertext_is_rejected() {
    for (name, iv, tag_length) in
        [("AES-GCM", 12, 16), ("AES-GCM", 16, 12), ("AES-CBC", 16, 0), ("AES-KW", 0, 0)]
    {
        let cipher = Cipher { name: name.into(), iv: vec![1; iv], tag_length, ..Cipher::default() };
        let encrypted = cipher.encrypt(&[2; 24], &[0; 32]).unwrap();
        assert_eq!(cipher.decrypt(&[2; 24], &encrypted), Ok(Some(vec![0; 32])));
        for end in 0..encrypted.len() {
            assert_eq!(cipher.decrypt(&[2; 24], &encrypted[..end]), Ok(None), "{name}, {end} bytes");
        }
        cipher.encrypt(&[2; 23], &[0; 32]).unwrap_err();
        Cipher { iv: vec![1; 5], ..cipher }.encrypt(&[2; 24], &[0; 32]).unwrap_err();
    }
}
