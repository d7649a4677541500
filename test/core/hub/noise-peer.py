"""One end of a Noise session, by dissononce. Each line of stdin is a command, and gets a line of hex."""
import sys
from dissononce.dh.x25519.public import PublicKey
from dissononce.extras.meta.protocol.factory import NoiseProtocolFactory

protocol = NoiseProtocolFactory().get_noise_protocol('Noise_IK_25519_AESGCM_SHA256')
state, own = protocol.create_handshakestate(), protocol.dh.generate_keypair()
for line in sys.stdin:
    command, data, counter = line.split(' ')
    data, output = bytes.fromhex(data), bytearray()
    if command == 'start':
        is_initiator = len(data) > 0
        state.initialize(protocol.pattern, is_initiator, b'lattice hub', s=own, rs=PublicKey(data) if data else None)
        output = own.public.data
    elif command in ('write', 'read'):
        ciphers = getattr(state, command + '_message')(data, output)
    else:
        is_sending = command == 'encrypt'
        cipher, size = ciphers[is_sending != is_initiator], 65519 if is_sending else 65535
        cipher.set_nonce(int(counter) << 32)
        for at in range(0, len(data) + 1, size):
            output += getattr(cipher, command + '_with_ad')(b'', data[at:at + size])
    print(output.hex(), flush=True)
