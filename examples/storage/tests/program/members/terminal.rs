//! Tests of the interactive prompt.

use std::io::{Read, Write};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use super::{Members, PROGRAM, Signal, TIMEOUT, UP};

/// A client in a pseudo-terminal, created by `script(1)`.
struct Terminal {
    process: Child,
    keyboard: ChildStdin,
    screen: Receiver<String>,
    /// The output since the last match.
    shown: String,
}

impl Terminal {
    fn of(members: &Members) -> Self {
        let addresses = members.addresses.join(",");
        // Use `exec`, because Ctrl-C would end a parent shell. The path may contain spaces.
        let client = format!(
            r#"exec "$PROGRAM" client --cluster test --timeout 600000 --addrs {addresses}"#
        );
        let process = Command::new("script")
            .args(["--quiet", "--return", "--command", &client, "/dev/null"])
            .env("PROGRAM", PROGRAM)
            .env("TERM", "xterm")
            .env("NO_COLOR", "1")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn();
        let mut process = process.expect("script runs");
        let keyboard = process.stdin.take().expect("a pipe");
        let mut stdout = process.stdout.take().expect("a pipe");
        let (printed, screen) = channel();
        std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(read @ 1..) = stdout.read(&mut bytes) {
                let text = String::from_utf8_lossy(&bytes[..read]).into_owned();
                if printed.send(text).is_err() {
                    return;
                }
            }
        });
        Self {
            process,
            keyboard,
            screen,
            shown: String::new(),
        }
    }

    fn types(&mut self, keys: &str) {
        self.keyboard.write_all(keys.as_bytes()).expect("it runs");
    }

    /// Returns whether `text` appears after the last match, within `time`.
    fn prints_within(&mut self, time: Duration, text: &str) -> bool {
        loop {
            if let Some(at) = self.shown.find(text) {
                self.shown.drain(..at + text.len());
                return true;
            }
            match self.screen.recv_timeout(time) {
                Ok(more) => self.shown += &more,
                Err(_) => return false,
            }
        }
    }

    fn prints(&mut self, text: &str) {
        let printed = self.prints_within(TIMEOUT, text);
        assert!(printed, "{text:?} is not in {:?}", self.shown);
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn prompt_preserves_typing_reports_disconnects_and_handles_ctrl_c() {
    let mut members = Members::new();
    for id in [1, 2, 3] {
        members.start(id);
    }
    members.are_seen(1, [UP; 3]);
    let mut terminal = Terminal::of(&members);
    terminal.prints("3 replicas; help lists the commands");
    terminal.types("watch k\r");
    terminal.prints("watching k at 3 of 3 replicas");

    terminal.types("qc rea");
    terminal.prints("qc rea");
    assert!(members.answer("qc write k new\n", "k = new (2 of 3 replicas)\n"));
    terminal.prints("k = new (watched)");
    terminal.prints("> qc rea");
    terminal.types("\tk\r");
    terminal.prints("k = new\r\n");

    terminal.types("sca\tother 1=a 2=a\r");
    terminal.prints("other = a (at replica 2)");
    terminal.types("mr\tot\t\r");
    terminal.prints("other = a\r\n");

    members.kill(2);
    terminal.prints("replica 2 disconnected");
    members.signal(3, Signal::SIGSTOP);
    terminal.prints("replica 3 disconnected");
    terminal.types("qc read k\r");
    terminal.prints("1 of 3 replicas reachable, 2 required");
    members.signal(3, Signal::SIGCONT);
    terminal.prints("replica 3 reconnected");

    members.start(2);
    terminal.prints("replica 2 reconnected");
    members.signal(2, Signal::SIGSTOP);
    members.signal(3, Signal::SIGSTOP);
    terminal.types("rpc 2 read k\r");
    // Ctrl-C only cancels a command that has started, so repeat it.
    let soon = Duration::from_millis(200);
    let interrupted = (0..100).any(|_| {
        terminal.types("\u{3}");
        terminal.prints_within(soon, "interrupted")
    });
    assert!(interrupted, "{}", terminal.shown);
    terminal.types("rpc 1 read k\r");
    terminal.prints("k = new\r\n");
    terminal.prints("> ");
    terminal.types("exit\r");
    let ended = terminal.process.wait().expect("it ends");
    let rest: String = terminal.screen.iter().collect();
    assert!(ended.success(), "{ended}: {}{rest}", terminal.shown);
}
