package keyring

// Decode exports decode for tests.
var Decode = decode

// Encode exports encode for tests.
var Encode = encode
