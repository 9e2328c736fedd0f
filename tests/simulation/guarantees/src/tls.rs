//! Certificates for the hosts, and the crypto provider.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use gorums_runtime::Credentials;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, PKCS_ED25519, SanType,
};

use crate::network::Host;
use crate::scenario::MAX_SERVERS;

/// The certificate, key and CA of each server in PEM. Clients share those of id 0, which prove no
/// node id.
pub(crate) static PEMS: LazyLock<BTreeMap<u32, [String; 3]>> = LazyLock::new(|| {
    // Ed25519 signatures have a fixed length, so a seed always sends the same number of bytes.
    let new_key = || KeyPair::generate_for(&PKCS_ED25519).unwrap();
    let mut ca = CertificateParams::default();
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca = CertifiedIssuer::self_signed(ca, new_key()).unwrap();
    let issue = |id: u32| {
        let mut params = CertificateParams::new(["*.sim.test".to_owned()]).unwrap();
        params.serial_number = Some(u64::from(id + 1).into());
        if id > 0 {
            let uri = format!("gorums://node/{id}").try_into().unwrap();
            params.subject_alt_names.push(SanType::URI(uri));
        }
        let key = new_key();
        let certificate = params.signed_by(&key, &ca).unwrap();
        (id, [certificate.pem(), key.serialize_pem(), ca.pem()])
    };
    (0..=MAX_SERVERS).map(issue).collect()
});

/// Selects the cheapest key exchange. A seed with short-lived connections can make tens of
/// thousands of handshakes, which take minutes with P-384, the first choice of rustls.
#[allow(deprecated, reason = "ring has no post-quantum key exchange")]
pub(crate) fn install_provider() {
    let mut provider = rustls::crypto::ring::default_provider();
    provider.kx_groups = vec![rustls::crypto::ring::kx_group::X25519];
    provider.install_default().unwrap();
}

pub(crate) fn credentials(host: Host) -> Credentials {
    let [certificate, key, ca] = match host {
        Host::Server(id) => PEMS[&id].clone(),
        Host::Client(_) => PEMS[&0].clone(),
    };
    Credentials::from_pem(certificate, key, ca).unwrap()
}
