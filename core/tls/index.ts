export { brokerUrlFor } from '../net/tls-urls.ts';
export { isTlsHello, TlsAcceptor, tcpSocketOf } from './acceptor.ts';
export { fingerprintOf, generateKeys, issueCertificate } from './certificates.ts';
export { type TlsConfig, type TlsSettings, tlsSchema, tlsSettingsSchema } from './config.ts';
export { acceptTls, secureApp } from './http.ts';
export { presentServerKey, readSiteAuthority, renewServerCertificate, siteCaFile } from './site-certificates.ts';
export { readCas, trustCa, trustConfigured } from './trust.ts';
