//! Merged calls give the output of one call.

use std::fs;
use std::path::Path;

use crate::project::{A, B, NUMBER_ID, Project, compile_all, files};

/// Writes protos that import earlier ones at random, and returns their names.
fn random_protos(project: &Project, rng: &mut fastrand::Rng) -> Vec<String> {
    let packages = [(); 5].map(|()| rng.choice(["p", "p.inner", "q"]).unwrap());
    let mut names = Vec::new();
    for (index, package) in packages.iter().enumerate() {
        let (mut body, mut fields) = (format!("package {package};\n"), String::new());
        for other in (0..index).filter(|_| rng.u8(..3) == 0) {
            body += &format!("import '{other}.proto';\n");
            fields += &format!(".{}.M{other} m{other} = {};", packages[other], other + 2);
        }
        if rng.u8(..3) == 0 {
            fields += "option deprecated = true;";
        }
        let name = format!("M{index}");
        body += &format!("// About {name}.\nmessage {name} {{ bytes data = 1; {fields} }}\n");
        if rng.bool() {
            body += &format!("service S{index} {{ rpc Get({name}) returns ({name}); }}");
        }
        names.push(format!("{index}.proto"));
        project.write(&names[index], &body);
    }
    names
}

#[test]
fn several_calls_give_the_output_of_one() {
    const PARAMETERS: [&str; 5] = [
        "",
        "bytes=.",
        "include_file=mod.rs",
        "include_file=mod.rs,flat_output_dir=false",
        "gen_crate=protos",
    ];
    for seed in 0..40 {
        let (project, mut rng) = (Project::new(&[]), fastrand::Rng::with_seed(seed));
        let mut names = random_protos(&project, &mut rng);
        rng.shuffle(&mut names);
        let parameters = rng.choice(PARAMETERS).unwrap();
        let compile = |names: &[String], out_dir| {
            let builder = project
                .builder(parameters, out_dir)
                .descriptor_set_out("set")
                .merge_descriptor_sets(true);
            builder.compile_protos(names, &[project.0.path()]).unwrap();
        };
        compile(&names, "one");
        for names in names.chunks(rng.usize(1..=2)) {
            compile(names, "several");
        }
        let output = |out_dir| files(&project.path(out_dir));
        assert!(output("one") == output("several"), "seed {seed}");

        // A repeated call moves to the end of the descriptor set, and changes nothing else.
        compile(&names[..1], "several");
        let [one, repeated] = ["one", "several"].map(|out_dir| {
            let mut output = output(out_dir);
            (output.remove(Path::new("set")).unwrap().len(), output)
        });
        assert!(one == repeated, "seed {seed}");
    }
}

#[test]
fn calls_with_shadowed_imports_give_the_output_of_one() {
    let project = Project::new(&[
        ("a/a.proto", A),
        (
            "a/types.proto",
            "package p; import 'old.proto'; message Id {} message Unused { old.Old old = 1; }",
        ),
        ("a/old.proto", "package old; message Old {}"),
        ("b/b.proto", B),
        ("b/types.proto", NUMBER_ID),
    ]);
    let parameters = "include_file=mod.rs";
    compile_all(
        &project,
        &[(parameters, "a/a.proto"), (parameters, "b/b.proto")],
    );
    let includes = ["b", "a"].map(|it| project.path(it));
    let one = project.builder(parameters, "one");
    one.compile_protos(&["a.proto", "b.proto"], &includes)
        .unwrap();
    fs::remove_file(project.path("out/old.rs")).unwrap();
    assert!(files(&project.path("out")) == files(&project.path("one")));
}
