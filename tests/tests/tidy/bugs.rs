//! Every deliberate bug fits the present tree, and the product has none of them.

use crate::all_keep;
use crate::source::{files, rust};
use hapax_tests::bugs::{Bug, tree};

#[test]
fn every_bug_fits_the_tree_alone_and_with_the_others_in_any_order() {
    let (bugs, tree) = (Bug::all().unwrap(), tree().unwrap());
    assert!(bugs.len() >= 30, "only {} were found", bugs.len());
    let alone = bugs.iter().filter_map(|bug| bug.add_to(&mut tree.clone()).err());
    all_keep(
        "every deliberate bug fits the tree",
        &alone.map(|error| format!("{error:#}")).collect::<Vec<_>>(),
    );
    let (mut forwards, mut backwards) = (tree.clone(), tree);
    bugs.iter().for_each(|bug| bug.add_to(&mut forwards).unwrap());
    bugs.iter().rev().for_each(|bug| bug.add_to(&mut backwards).unwrap());
    assert!(forwards == backwards, "the order of the deliberate bugs matters");
}

#[test]
fn every_bug_has_its_switch_and_a_test_that_exists() {
    let code: String = rust().into_iter().map(|source| source.text).collect();
    let mut breaches = Vec::new();
    for Bug { name, test, patch, .. } in Bug::all().unwrap() {
        let function = test.rsplit("::").next().unwrap_or_default();
        if !code.contains(&format!("fn {function}(")) {
            breaches.push(format!("{name}: there is no test {test}"));
        }
        if !patch.contains(&format!("has_bug(\"{name}\")")) {
            breaches.push(format!("{name} cannot be switched off"));
        }
    }
    all_keep("a deliberate bug has its switch and a test that catches it", &breaches);
}

#[test]
fn the_product_has_no_deliberate_bug() {
    let product = files(&["src"], ".rs").into_iter().filter(|source| source.is_product());
    let places: Vec<String> =
        product.flat_map(|source| source.places(&["has_bug", "DELIBERATE_BUG"])).collect();
    all_keep("deliberate bugs are in a copy of the tree alone", &places);
}
