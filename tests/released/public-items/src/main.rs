//! Generates, from a crate's rustdoc JSON, a module that uses every public item by name and type.
//! If the module compiles against a later version, that version still has all the items.

mod items;
mod names;
mod render;

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    let path = std::env::args()
        .nth(1)
        .ok_or("give the JSON file that rustdoc wrote")?;
    let json = std::fs::read(&path).map_err(|error| format!("{path}: {error}"))?;
    let json = serde_json::from_slice(&json).map_err(|error| format!("{path}: {error}"))?;
    print!("{}", items::program(&json));
    Ok(())
}
