export type Bytes = Uint8Array<ArrayBuffer>;

/** The arguments of an algorithm, with its name and hash in their standard spelling. */
export type Params = { name: string; hash?: string } & Record<string, any>;

/** The `algorithm` property of a key. */
export interface KeyAlgorithm {
  name: string;
  hash?: { name: string };
  length?: number;
  namedCurve?: string;
  modulusLength?: number;
  publicExponent?: Uint8Array;
}

/** A key without its permissions. `bytes` are the secret, PKCS #8 or a SubjectPublicKeyInfo. */
export interface Material {
  type: 'secret' | 'private' | 'public';
  algorithm: KeyAlgorithm;
  bytes: Bytes;
}

export type Jwk = Record<string, any>;
