package keystore

import "io"

// EncryptMessage encrypts arbitrary bytes in the format of EIP-2335, with PBKDF2 and with an empty public key and path.
// Lido's ejector reads signed exits in this form.
func EncryptMessage(message []byte, password Password, random io.Reader) (Keystore, error) {
	params, err := standardParams(PBKDF2)
	if err != nil {
		return Keystore{}, err
	}
	return encryptBytes(message, password, kdfModule{Function: PBKDF2, Params: params}, random)
}

// DecryptMessage decrypts a message that EncryptMessage has encrypted. Errors wrap ErrPassword or ErrKeystore.
func DecryptMessage(keystore Keystore, password Password) ([]byte, error) {
	return keystore.Crypto.decryptBytes(password, kdfModule.derive)
}
