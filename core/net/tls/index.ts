export { TlsAcceptor, tcpSocketOf } from './acceptor.ts';
export { fingerprintOf, generateKeys, generateRsaKey, issueCertificate } from './certificates.ts';
export { type TlsConfig, type TlsSettings, tlsSchema, tlsSettingsSchema } from './config.ts';
export { isTlsHello } from './hello.ts';
export { acceptTls, secureApp } from './http.ts';
export {
  presentServerKey,
  readSiteAuthority,
  renewServerCertificate,
  rsaServerFile,
  serverFile,
  siteCaFile,
} from './site-certificates.ts';
export { readCas, trustCa, trustConfigured } from './trust.ts';
