//! Loads TLS credentials from a directory.

use std::error::Error;
use std::fs;
use std::path::Path;

use gorums_runtime::Credentials;

/// Reads the certificate and the private key in the file `own`, and the CA certificate in `ca.pem`.
pub fn credentials(dir: &Path, own: &str) -> Result<Credentials, Box<dyn Error>> {
    let own_pem = read(&dir.join(own))?;
    let ca_pem = read(&dir.join("ca.pem"))?;
    Ok(Credentials::from_pem(&own_pem, &own_pem, ca_pem)?)
}

fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
}
