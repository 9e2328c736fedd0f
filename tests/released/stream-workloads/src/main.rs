//! Prints the records of a range of seeds.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    let [_, first, end] = &Vec::from_iter(std::env::args())[..] else {
        return Err("usage: stream-workloads FIRST_SEED END_SEED".into());
    };
    for record in stream_workloads::run(first.parse()?..end.parse()?) {
        println!("{record}");
    }
    Ok(())
}
