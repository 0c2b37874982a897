# What a user of start/validators.yaml fills in. `helm template` cannot copy the CA.
image: offchainlabs/prysm-validator:v7.5.0
feeRecipient: "0x000000000000000000000000000000000000dEaD"
keysteward: {caFrom: ""}
